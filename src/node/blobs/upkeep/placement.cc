#include "src/node/blobs/upkeep/placement.h"

#include <algorithm>

#include "src/node/metadata/lost.h"

namespace kraken::blobs {

net::Task<Placement::State> Placement::of(Digest digest) {
  KR_CO_TRY(auto found, co_await metadata_.blobs.get(digest));
  State placement;
  placement.exists = found.readable();
  if (!placement.exists) co_return placement;
  placement.holders = found.row->holders.size();
  for (const std::string& owner : owners(digest)) {
    const auto named =
        std::ranges::find_if(found.row->holders, [&](const metadata::Holder& h) { return h.label == owner; });
    bool has = named != found.row->holders.end() && !named->suspect;
    if (has) {
      // A node whose disk was lost is back under its label, but as another store.
      Result<api::StoreState> now = api::StoreState{.store = store_.id()};
      if (owner != options_.self) now = co_await peers_.look(owner);
      has = !now || found.row->holder(now->store) != nullptr;
    }
    if (!has) placement.missing.push_back(owner);
  }
  co_return placement;
}

net::Task<bool> Placement::present(Digest digest, std::optional<Repository> in) {
  auto touching = in ? metadata_.blobs.touch_in(*in, digest) : metadata_.blobs.touch(digest);
  auto row = co_await std::move(touching);
  if (!row && row.error().code == Code::kNotFound) co_return false;
  if (!row) co_return std::unexpected(std::move(row).error());
  KR_CO_TRY(const auto have, co_await replicas_.who_has(digest, row->holders));
  co_return have.size() >= write_quorum();
}

net::Task<bool> Placement::mount(Repository repository, Digest digest, std::optional<Repository> from) {
  if (from) {
    KR_CO_TRY(const auto there, co_await metadata_.blobs.get_in(*std::move(from), digest));
    if (!there.readable()) co_return false;
  }
  const auto row = co_await metadata_.blobs.mount(std::move(repository), digest);
  if (!row && row.error().code != Code::kNotFound) co_return std::unexpected(row.error());
  co_return row.has_value() && !metadata::is_lost(*row);
}

net::Task<void> Placement::ensure_local(Digest digest) {
  const MonotonicTime until = system_clock().monotonic() + options_.fetch_wait / 2;
  while (copies_.has(digest)) {
    if (system_clock().monotonic() > until)
      co_return fail(Code::kPending, "blob {} is being copied from its swarm", digest);
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(100)));
  }
  co_return co_await replicas_.ensure_local(digest);
}

}  // namespace kraken::blobs
