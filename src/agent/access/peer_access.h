#pragma once
// Whether peers have to show a right to what they fetch from this agent (p2p/admission.h). The nodes decide that, by
// their p2p.access, and say so in each answer to an agent that reports to them. Their last word is kept on disk: it
// counts while none answers, too.
//
// Threads: any.

#include <atomic>
#include <chrono>
#include <filesystem>
#include <mutex>
#include <string_view>

#include "src/api/messages/heartbeat.h"
#include "src/base/clock.h"
#include "src/p2p/admission.h"

namespace kraken::agent {

class PeerAccess {
 public:
  /// `file` has the last word; `grace` is p2p.grace. May block.
  PeerAccess(std::filesystem::path file, Duration grace, bool has_identity = false);

  /// What a node answered. May block.
  Result<> learn(const api::HeartbeatReply& reply);

  /// Whether the cluster asks who comes. Otherwise everything is as if there were no rights.
  bool has_rights() const { return word_ == Word::kOn || word_ == Word::kOff; }
  /// False until a node has told an agent that has a cluster identity. Others cannot hold private content.
  bool is_known() const { return word_ != Word::kUnknown; }
  /// `heard`: when a node last answered anything. Nobody can get a fresh capability while none does, so those that have
  /// ended stay good for the grace.
  p2p::Admission::Rule rule(MonotonicTime heard, MonotonicTime now) const;

 private:
  enum class Word : std::uint8_t { kUnknown, kNone, kOff, kOn };
  static Word word_of(std::string_view text);

  const std::filesystem::path file_;
  const std::chrono::seconds grace_;
  std::mutex mutex_;  // of the file
  std::atomic<Word> word_;
};

}  // namespace kraken::agent
