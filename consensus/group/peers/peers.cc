#include "consensus/group/peers/peers.h"

#include <utility>

#include "src/base/assert.h"

namespace kraken::group {
namespace {

constexpr std::size_t kFullFrameBytes = std::size_t{1} << 20;

}  // namespace

void Peers::Buffer::seal(std::size_t bytes) {
  if (payload.size() < bytes) return;
  append_frame(kind, payload, frames);
  payload.clear();
}

std::string Peers::Buffer::take() {
  seal(1);
  return std::exchange(frames, {});
}

Peers::Peers(Context& context) : context_(context) {
  for (const Member& member : context_.options.members) {
    if (member.label == context_.options.label) {
      self_ = peers_.size();
    } else {
      others_.push_back(peers_.size());
    }
    peers_.push_back({.info = {.label = member.label}});
  }
  KR_ASSERT(self_ != kNobody);
  peers_[self_].info.version = context_.tuning.known_version;
}

std::optional<std::size_t> Peers::find(std::string_view label) const {
  for (std::size_t peer = 0; peer < peers_.size(); ++peer)
    if (peers_[peer].info.label == label) return peer;
  return std::nullopt;
}

std::size_t Peers::add(const Member& member) {
  others_.push_back(peers_.size());
  peers_.push_back({.info = {.label = member.label}});
  return context_.network.add(member);
}

void Peers::on_up(std::size_t peer) {
  peers_[peer].encoder.forget();
  peers_[peer].info.up_since = context_.now();
}

void Peers::send(std::size_t peer, FrameKind kind, std::string_view payload, bool droppable) {
  if (!can_send(peer)) return;
  std::string frame;
  append_frame(kind, payload, frame);
  if (!context_.network.send(peer, std::move(frame), droppable)) peers_[peer].encoder.forget();
  context_.network.flush(peer);
}

void Peers::broadcast(FrameKind kind, std::string_view payload, bool droppable) {
  for (const std::size_t peer : others_) send(peer, kind, payload, droppable);
}

void Peers::queue(std::size_t peer, const raft::Message& message) {
  Peer& to = peers_[peer];
  if (std::holds_alternative<raft::BeatReq>(message) || std::holds_alternative<raft::BeatResp>(message))
    return to.beats.push_back(message);
  encode_message(message, to.messages.payload);
  to.messages.seal(kFullFrameBytes);
}

void Peers::queue(std::size_t peer, const Request& request) {
  encode_request(request, peers_[peer].requests.payload);
  peers_[peer].requests.seal(kFullFrameBytes);
}

void Peers::queue(std::size_t peer, const Reply& reply) {
  encode_reply(reply, peers_[peer].replies.payload);
  peers_[peer].replies.seal(kFullFrameBytes);
}

void Peers::flush() {
  for (const std::size_t peer : others_) {
    Peer& to = peers_[peer];
    if (to.beats.empty() && to.messages.empty() && to.requests.empty() && to.replies.empty()) continue;
    std::string messages = to.messages.take();
    if (!to.beats.empty()) append_frame(FrameKind::kBeats, to.encoder.encode(to.beats), messages);
    to.beats.clear();
    std::string calls = to.requests.take() + to.replies.take();
    bool complete = true;
    if (!messages.empty()) complete &= context_.network.send(peer, std::move(messages), true);
    if (!calls.empty()) complete &= context_.network.send(peer, std::move(calls), false);
    if (!complete) to.encoder.forget();  // heartbeats are encoded as differences
    context_.network.flush(peer);
  }
}

Result<std::vector<raft::Message>> Peers::decode_beats(std::size_t peer, std::string_view payload) {
  return peers_[peer].decoder.decode(payload);
}

}  // namespace kraken::group
