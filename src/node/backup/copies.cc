#include "src/node/backup/copies.h"

#include "src/api/admin.h"
#include "src/node/backup/content.h"
#include "src/node/blobs/upkeep/hash_scrubber.h"
#include "src/node/peers/nodes.h"

namespace kraken::backup {

net::Task<std::string> CopyChecker::ask(std::string label, Digest digest, std::uint64_t bytes) {
  if (label != job_.cluster.label) {
    auto request = api::kRepair.scrub_blob({digest.str(), job_.request.dry_run});
    request.limits.timeout = std::chrono::seconds(120 + (bytes >> 20));  // for a disk that reads 1 MB/s
    co_return co_await job_.cluster.nodes.call(std::move(label), std::move(request));
  }
  KR_CO_TRY(const auto found, co_await job_.cluster.scrubber.check(digest, !job_.request.dry_run));
  co_return std::string(name(found));
}

net::Task<bool> CopyChecker::is_corrupt(Digest digest) {
  if (job_.request.no_hash) co_return false;
  KR_CO_TRY(const auto record, co_await job_.metadata.blobs.get(digest));
  if (!record.readable()) co_return false;
  bool has_intact = false, has_corrupt = false;
  for (const metadata::Holder& holder : record.row->holders) {
    const std::string& node = holder.label;
    if (skipped_.contains(node)) continue;
    const auto found = co_await ask(node, digest, record.row->size);
    if (!found) {
      if (found.error().code == Code::kCancelled) co_return std::unexpected(found.error());
      if (skipped_.insert(node).second)
        KR_CO_CHECK(co_await job_.note(fmt::format("the files of {} are not hashed: {}", node, found.error().detail)));
      continue;
    }
    const bool is_replaced = *found == "replaced";
    has_intact = has_intact || is_replaced || *found == "intact";
    if (!is_replaced && *found != "corrupt") continue;
    has_corrupt = true;
    ++corrupt_copies;
    KR_CO_CHECK(co_await job_.emit(
        "corrupt", fmt::format("{} corrupt copy of {} on {}", is_replaced ? "replaced a" : "found a", digest, node),
        {{"digest", digest.str()}, {"node", node}, {"replaced", is_replaced}}));
  }
  co_return has_corrupt && !has_intact;
}

}  // namespace kraken::backup
