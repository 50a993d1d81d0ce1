#include "src/agent/access/peer_access.h"

#include "src/base/file.h"
#include "src/base/log.h"

namespace kraken::agent {
namespace {

constexpr std::size_t kFileBytesMax = 16;
/// An agent reports twice a minute. Where that goes unanswered for longer, no node is there.
constexpr Duration kSilence = std::chrono::seconds(60);

}  // namespace

PeerAccess::Word PeerAccess::word_of(std::string_view text) {
  return text == "on" ? Word::kOn : text == "off" ? Word::kOff : Word::kNone;
}

PeerAccess::PeerAccess(std::filesystem::path file, Duration grace, bool has_identity)
    : file_(std::move(file)),
      grace_(std::chrono::duration_cast<std::chrono::seconds>(grace)),
      word_(has_identity ? Word::kUnknown : Word::kNone) {
  if (const auto text = file::read_all(file_, kFileBytesMax)) word_ = word_of(*text);
}

Result<> PeerAccess::learn(const api::HeartbeatReply& reply) {
  const std::string& text = reply.p2p.access;
  const Word word = word_of(text);
  const std::scoped_lock lock(mutex_);
  if (word == word_) return {};
  word_ = word;
  log::info("agent.peer_access", "access={} what=\"{}\"", text.empty() ? "none" : text,
            word == Word::kOn ? "peer authorization is enabled" : "peer authorization is disabled");
  return file::replace(file_, text);
}

p2p::Admission::Rule PeerAccess::rule(MonotonicTime heard, MonotonicTime now) const {
  const bool is_alone = heard + kSilence < now;
  return {.is_on = word_ == Word::kOn, .grace = is_alone ? grace_ : std::chrono::seconds::zero()};
}

}  // namespace kraken::agent
