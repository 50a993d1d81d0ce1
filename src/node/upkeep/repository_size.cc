#include "src/node/upkeep/repository_size.h"

#include <deque>
#include <set>

#include "src/core/manifest.h"
#include "src/net/parallel.h"
#include "src/node/metadata/pages.h"
#include "src/node/upkeep/untagged.h"

namespace kraken::upkeep {
namespace {

constexpr int kSizeScansMax = 12;
constexpr std::size_t kDigestsMax = 100'000;
constexpr std::size_t kSizeReadsAtOnce = 64;

class SizeScan {
 public:
  SizeScan(metadata::Client& metadata, Repository repository)
      : metadata_(metadata), repository_(std::move(repository)) {}

  net::Task<RepositorySize> run() {
    for (auto pages = tag_pages(metadata_, repository_); pages.has_next() && may_continue();) {
      KR_CO_TRY(const auto page, co_await pages.next());
      for (const auto& tag : page.tags) add(tag.row.digest, true);
      KR_CO_CHECK(co_await drain());
    }
    for (std::optional after = metadata::state::NamedManifest{repository_, Digest()}; after && may_continue();) {
      KR_CO_TRY(const auto page, co_await next_untagged(metadata_, repository_, after));
      for (const auto& one : page) add(one.manifest, true);
      KR_CO_CHECK(co_await drain());
    }
    co_return size_;
  }

 private:
  bool may_continue() {
    if (system_clock().monotonic() > until_) size_.is_complete = false;
    return size_.is_complete;
  }

  void add(const Digest& digest, bool may_be_manifest) {
    if (seen_.size() == kDigestsMax) size_.is_complete = false;
    if (size_.is_complete && seen_.insert(digest).second) open_.emplace_back(digest, may_be_manifest);
  }

  net::Task<> drain() {
    while (!open_.empty() && may_continue()) {
      std::vector<net::Task<>> reads;
      for (; !open_.empty() && reads.size() < kSizeReadsAtOnce; open_.pop_back())
        reads.push_back(measure(open_.back().first, open_.back().second));
      for (const auto& done : co_await net::parallel(std::move(reads), kSizeReadsAtOnce)) KR_CO_CHECK(done);
    }
    co_return Result<>();
  }

  net::Task<> measure(Digest digest, bool may_be_manifest) {
    if (may_be_manifest) {
      KR_CO_TRY(const auto manifest, co_await metadata_.manifests.get(repository_, digest));
      if (const auto& row = manifest.row; row && !row->opaque()) {
        size_.bytes += row->size;
        for (const Digest& part : row->references) add(part, Manifest::is_index_type(row->media_type));
        co_return Result<>();
      }
    }
    KR_CO_TRY(const auto blob, co_await metadata_.blobs.get(digest));
    if (blob.readable()) size_.bytes += blob.row->size;
    co_return Result<>();
  }

  metadata::Client& metadata_;
  const Repository repository_;
  const MonotonicTime until_ = system_clock().monotonic() + std::chrono::seconds(10);
  std::set<Digest> seen_;
  std::deque<std::pair<Digest, bool>> open_;
  RepositorySize size_;
};

}  // namespace

net::Task<RepositorySize> RepositorySizes::of(Repository repository) {
  if (const auto known = recent_.find(repository.str(), system_clock().wall())) co_return *known;
  const MonotonicTime began = system_clock().monotonic();
  Result<RepositorySize> size = fail(Code::kOverloaded, "too many repositories are being measured; try again");
  SizeScan scan(metadata_, repository);
  if (++scans_ <= kSizeScansMax) size = co_await scan.run();
  --scans_;
  const WallTime now = system_clock().wall();
  if (size) recent_.add(repository.str(), *size, now + 50 * (system_clock().monotonic() - began), now);
  co_return size;
}

}  // namespace kraken::upkeep
