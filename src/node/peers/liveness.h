#pragma once
// Which nodes respond, according to the Raft connections. Cached briefly, because every request asks. Threads: any.

#include <map>
#include <mutex>
#include <string>

#include "consensus/group/node.h"

namespace kraken::peers {

class Liveness {
 public:
  Liveness(group::Node& groups, std::string self) : groups_(groups), self_(std::move(self)) {}
  bool up(const std::string& label) { return label == self_ || contact(label) != Contact::kDown; }
  /// Up, and heard from within a second. A node that has just frozen still has its connections.
  bool answers(const std::string& label) { return label == self_ || contact(label) >= Contact::kSick; }
  /// It answers, and should be given work on blobs. A node that has stood aside for a while counts as dead, unless too
  /// few others are well to do without it.
  bool serves(const std::string& label) { return contact(label) == Contact::kWell; }
  /// The time since the node's last frame, which is zero while a third node reaches it, and Duration::max() if never.
  Duration silence(const std::string& label) const;

 private:
  static constexpr Duration kKeep = std::chrono::milliseconds(100);
  static constexpr Duration kSilence = std::chrono::seconds(1);
  static constexpr Duration kSickAfter = std::chrono::seconds(3);  // one slow write must not move running fetches
  enum class Contact : std::uint8_t { kDown, kSilent, kSick, kWell };
  static Contact contact_of(const group::PeerStatus& peer);
  Contact contact(const std::string& label);
  /// REQUIRES: mutex_ is held.
  void look();
  group::Node& groups_;
  const std::string self_;
  std::mutex mutex_;
  MonotonicTime looked_{-kKeep * 2};
  std::map<std::string, Contact> contacts_;
};

}  // namespace kraken::peers
