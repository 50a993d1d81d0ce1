#pragma once
// A blob that is being downloaded, for one client. Threads: one owner, on any loop.

#include "src/agent/cluster/node_health.h"
#include "src/agent/sources/first_bytes.h"
#include "src/agent/sources/local_sources.h"
#include "src/agent/sources/node_ranges.h"

namespace kraken::agent {

class DownloadSource final : public content::Source {
 public:
  DownloadSource(Storage& storage, bool may_use_nodes, std::shared_ptr<p2p::Download> download)
      : Source(download->metainfo().length),
        storage_(storage),
        may_use_nodes_(may_use_nodes),
        download_(std::move(download)),
        end_(size()) {}

  net::Task<> expect(std::vector<http::Range> ranges) override;
  Result<> select(http::Range range) override;
  net::Task<bool> is_slow() override;
  net::Task<> verify() override;
  bool is_verified() const override { return false; }
  net::Task<content::Slice> next(std::span<char> buffer) override;

 private:
  /// The next bytes, if they come from a node. If no node delivers, all ranges come as pieces from then on.
  net::Task<std::string_view> from_node();
  net::Task<content::Slice> from_pieces(std::span<char> buffer);
  /// Repeats `wait` after each timeout, while the download can be expected to go on.
  template <class Wait>
  std::invoke_result_t<Wait> while_moving(Wait wait);
  /// After nothing has arrived for a while: whether anybody can be expected to deliver.
  net::Task<void> check_sources();

  Storage& storage_;
  const bool may_use_nodes_;
  const std::shared_ptr<p2p::Download> download_;
  SteadyReader reader_{*download_, {}};
  std::optional<FirstBytes> first_bytes_;  // of what was selected; `at_` does not count them
  std::vector<p2p::ByteRange> ranges_;
  std::optional<NodeRanges> node_ranges_;
  Sha256 hasher_;  // for a window without piece hashes, which nothing else verifies
  std::uint64_t hashed_ = 0;
  std::uint64_t at_ = 0;
  std::uint64_t end_;
  const MonotonicTime opened_at_ = system_clock().monotonic();
  bool has_checked_sources_ = false;
};

}  // namespace kraken::agent
