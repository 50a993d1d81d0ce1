#pragma once
// Who may have pieces from this host: where the cluster asks who comes, only who shows a capability for the blob
// (capability.h). Threads: any.

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "src/core/block_list.h"
#include "src/p2p/capability.h"

namespace kraken::p2p {

class Admission {
 public:
  struct Rule {
    bool is_on = false;            // false: whoever asks may
    std::chrono::seconds grace{};  // so long behind its end a capability is still good
  };
  /// `rule` is asked each time.
  Admission(std::shared_ptr<const net::Certificates> certificates, std::function<Rule()> rule, const BlockList& blocks)
      : capabilities_(std::move(certificates)), rule_(std::move(rule)), blocks_(blocks) {}

  bool is_on() const { return rule_().is_on; }
  bool is_blocked(const Digest& digest) const { return !blocks_.check(digest); }
  /// kDenied says why the peer gets nothing of the blob. `peer.ip` is the address from which it comes.
  /// For an outage capability, returns its repository: the caller must check the other two conditions.
  Result<std::optional<std::string>> check(const Digest& digest, const PeerInfo& peer, const std::string& shown,
                                           WallTime now) const;

 private:
  const Capabilities capabilities_;
  const std::function<Rule()> rule_;
  const BlockList& blocks_;
};

}  // namespace kraken::p2p
