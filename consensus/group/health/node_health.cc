#include "consensus/group/health/node_health.h"

#include <algorithm>
#include <utility>

#include "src/base/fatal.h"
#include "src/base/log.h"

namespace kraken::group {

void NodeHealth::check_log_writer() {
  const Timings& timings = context_.options.timings;
  const Duration outstanding = context_.log.outstanding();
  if (outstanding > timings.disk_dead)
    end_process(
        "raft.disk_dead",
        fmt::format("seconds={} Exiting because a Raft log write in {} is hung. Check the disk (dmesg, smartctl)",
                    outstanding / std::chrono::seconds(1), context_.options.folder.string()));
  // Shared storage stalls on all nodes at once. Announcing early lets each learn that the others are no better off.
  slow_ = outstanding > timings.disk_stall * 3 / 4;
  announce();
  const bool stalled = outstanding > timings.disk_stall;
  if (stalled != std::exchange(stalled_, stalled))
    log::warn("raft.disk_stall", "stalled={} milliseconds={}", stalled, outstanding / std::chrono::milliseconds(1));
  // It also recovers on one node slightly before the next.
  if (slow_ && !others_would_lead()) no_successor_at_ = context_.now();
  sick_ = stalled && context_.now() - no_successor_at_ > timings.disk_stall / 4;
  // A slow disk is sick only during a part of each write.
  if (sick_) behind_until_ = context_.now() + 5 * timings.disk_stall;
  replicas_.set_all_barred(sick_ || drained_);
}

void NodeHealth::check_space() {
  if (context_.options.limits.disk_reserve_bytes == 0 || context_.options.folder.empty() || checking_space_) return;
  checking_space_ = context_.workers.read([this] {
    context_.post([this, state = context_.workers.check_space()] {
      checking_space_ = false;
      if (!state) return log::warn("raft.disk", "error=\"{}\"", state.error().to_string());
      on_space(*state);
    });
  });
}

void NodeHealth::on_space(const kv::DiskGuard::State& state) {
  if (state.full != space_.full || state.critical != space_.critical)
    log::error("raft.disk", "full={} critical={} available={} reserve={} {}", state.full, state.critical,
               state.available_bytes, context_.options.limits.disk_reserve_bytes,
               state.full ? "Rejecting proposals and transferring leadership until disk space is freed"
                          : "Accepting proposals again");
  space_ = state;
  announce();
  if (!state.full) return;
  for (Replica* replica : replicas_.all())
    if (replica->serving) replicas_.transfer(*replica);
}

bool NodeHealth::others_would_lead() const {
  return std::ranges::any_of(peers_.others(),
                             [this](std::size_t peer) { return peers_.can_send(peer) && !peers_[peer].aside; });
}

std::size_t NodeHealth::drain(bool transfer) {
  draining_ = true;
  announce();
  if (!others_would_lead()) return 0;
  std::size_t led = 0;
  for (Replica* replica : replicas_.all()) {
    if (!replica->leads()) continue;
    ++led;
    if (transfer) replicas_.transfer(*replica);
  }
  return led;
}

void NodeHealth::finish_drain() {
  drained_ = true;
  replicas_.set_all_barred(true);
}

void NodeHealth::step_aside(bool is_sick) {
  sick_elsewhere_ = is_sick;
  announce();
}

void NodeHealth::announce() {
  const bool aside = slow_ || draining_ || space_.full || sick_elsewhere_;
  if (std::exchange(aside_, aside) == aside) return;
  aside_since_ = context_.now();
  peers_.broadcast(FrameKind::kAside, std::string(1, aside ? '\1' : '\0'));
}

void NodeHealth::on_peer_up(std::size_t peer) {
  if (aside_) peers_.send(peer, FrameKind::kAside, "\1");
}

Result<> NodeHealth::on_aside(std::size_t peer, std::string_view payload) {
  if (payload.size() != 1 || static_cast<unsigned char>(payload[0]) > 1)
    return fail(Code::kProtocol, "malformed step-aside frame");
  if (!std::exchange(peers_[peer].aside, payload[0] == '\1')) peers_[peer].aside_since = context_.now();
  return {};
}

}  // namespace kraken::group
