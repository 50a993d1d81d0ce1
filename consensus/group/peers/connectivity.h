#pragma once
// Exchanges the nodes' periodic reports, and derives from them who is alive and which links are cut.

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "consensus/group/links.h"
#include "consensus/group/peers/topology.h"
#include "consensus/group/wire/report.h"

namespace kraken::group {

class Connectivity {
 public:
  struct Received {
    Report report;
    std::uint64_t wish_hash = 0;
    MonotonicTime wish_since{};  // the same hashstate has been reported without a break since then
    MonotonicTime at{};
  };

  Connectivity(Context& context, Peers& peers, const Topology& topology)
      : context_(context), peers_(peers), topology_(topology) {}

  /// Adds the hashstate and the connected peers to `report`, and sends it to one peer or, by default, to all.
  void send_report(Report report, std::size_t to = kNobody);
  Result<> on_report(std::size_t peer, std::string_view payload);
  /// The peer's report, or null unless it is recent and the peer is reachable.
  const Received* live(std::size_t peer) const;

  void update_links();
  const Links& links() const { return links_; }
  /// See Node::way. Any thread.
  std::string way(const std::string& label) const;

 private:
  Context& context_;
  Peers& peers_;
  const Topology& topology_;
  std::map<std::size_t, Received> reports_;
  Links links_;

  mutable std::mutex mutex_;  // guards ways_
  std::map<std::string, std::string> ways_;
};

}  // namespace kraken::group
