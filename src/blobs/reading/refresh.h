#pragma once
// The one way to read a blob's bytes: from this node, another node or a backend. Threads: any.

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/base/clock.h"
#include "src/blobs/service.h"

namespace kraken::blobs {

/// How long a refresh may keep a reader waiting. Without patience it is kPending after a moment.
inline constexpr Duration kRefreshMax = std::chrono::minutes(15);
inline constexpr Duration kRefreshMin = std::chrono::milliseconds(60);

/// Whether a reader who got this error of a blob may turn to the backend of the namespace `name`: there is no such blob
/// in the cluster, or no holder of one that a backend has answers.
net::Task<bool> lacks_what_a_backend_may_have(Service& blobs, std::string name, Digest digest, Code code);

/// What a reader wants of a blob.
struct Wanted {
  std::string name;  // the namespace by which a backend is found; empty: any that uses the blob
  Digest digest;
  std::uint64_t offset = 0;
  std::optional<std::uint64_t> length = std::nullopt;  // none: to the end
  std::optional<Repository> in = std::nullopt;         // as for Service::open
  std::optional<Known> known = std::nullopt;           // what a read found a moment ago, which saves another
};
/// As Service::open; what only a backend has is read while it comes from there. `patience`: where that cannot be.
net::Task<std::unique_ptr<Source>> open_or_refresh(Service& blobs, Wanted wanted, Duration patience);
/// The size of the blob that `open_or_refresh` would open.
net::Task<std::uint64_t> size_or_refresh(Service& blobs, Wanted wanted, Duration patience);
/// All of a short source.
net::Task<std::string> read_all(Source& source);

/// What `read` gives; where a backend may have what the cluster lacks, once more after the blob was got from there.
/// `read` begins the same read each time.
template <class Read>
auto or_refresh(Service& blobs, std::string name, Digest digest, Duration patience, Read read) -> decltype(read()) {
  auto found = co_await read();
  if (found) co_return found;
  KR_CO_TRY(const bool may_have, co_await lacks_what_a_backend_may_have(blobs, name, digest, found.error().code));
  if (!may_have) co_return found;
  const MonotonicTime until = system_clock().monotonic() + patience;
  for (;;) {
    auto got = co_await blobs.refresh(name, digest, std::max(patience, kRefreshMin));
    if (got) break;
    if (got.error().code == Code::kNotFound) co_return found;
    if (got.error().code != Code::kPending || system_clock().monotonic() >= until)
      co_return std::unexpected(std::move(got).error());
  }
  co_return co_await read();
}

}  // namespace kraken::blobs
