#pragma once
// Decides in the handshake which nodes may connect. A member must have the data directory that the ring names, and not
// an older copy of it; otherwise it may have forgotten its votes. A node that only the hashstate lists is admitted as a
// guest.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "consensus/group/membership/formation.h"

namespace kraken::group {

class Admission {
 public:
  Admission(Context& context, Peers& peers, Topology& topology, Formation& formation, const LoadedIdentity& loaded);

  Hello hello(std::size_t peer, Hello::Purpose purpose) const;
  /// Responds to a node that has dialled this one. `done` runs on the loop, possibly before the call returns.
  void on_hello(const Hello& hello, std::function<void(Welcome)> done);
  /// Checks the response of a node that this one has dialled. `done` runs as above.
  void on_welcome(std::size_t peer, const Welcome& welcome, std::function<void(Result<>)> done);

  /// A directory other than the ring's that has recently claimed the label.
  std::optional<Incarnation> claimant(const std::string& label) const;
  /// The labels whose claimants run with --replace, since the last call.
  std::set<std::string> take_replace_requests() { return std::exchange(replace_requests_, {}); }

 private:
  struct Claim {
    Incarnation incarnation;
    MonotonicTime seen{};
  };
  PeerMemory self() const;
  Incarnation cluster_id() const;
  std::string shown_ring() const;
  Result<> learn_ring(const std::string& label, const PeerMemory& other, std::uint64_t recovery_epoch,
                      std::string_view shown);
  Result<> check(const Hello& hello);
  Result<> check(std::size_t peer, const Welcome& welcome);
  Result<> check_version(const std::string& label, std::uint32_t version) const;
  Result<> check_recovery(const std::string& label, const Incarnation& cluster, std::uint64_t recovery_epoch) const;
  Result<> check_member(const std::string& label, const Incarnation& cluster, const Incarnation& incarnation);
  Result<> check_start(const std::string& label, const PeerMemory& other, std::span<const std::uint32_t> earlier) const;
  bool is_recorded(const std::string& label, const PeerMemory& other) const;
  void record(const std::string& label, const PeerMemory& other, Work then);

  Context& context_;
  Peers& peers_;
  Topology& topology_;
  Formation& formation_;
  const std::uint64_t hashstate_hash_;                     // compared only until the cluster has formed
  std::map<std::string, PeerMemory, std::less<>> starts_;  // each peer's latest known start
  std::map<std::string, PeerMemory, std::less<>> durable_starts_;
  std::map<std::string, Claim> claims_;
  std::set<std::string> replace_requests_;
  std::map<std::string, std::string> logged_refusals_;
};

}  // namespace kraken::group
