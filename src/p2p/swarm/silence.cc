#include "src/p2p/swarm/silence.h"

#include <algorithm>

namespace kraken::p2p::swarm {
namespace {

/// Until then the estimate rises more readily than it falls: a fleet's queues are still filling.
constexpr int kSettlingSamples = 30;

}  // namespace

void Silence::served(Duration service) {
  // Towards the median, by a bounded step: a few slow givers must not make the others' slowness usual. The
  // first steps are long, since the first pieces come over idle links, or in a limit's burst, and by their measure
  // every giver after them would be slow.
  constexpr int kSamplesMax = 60;
  samples_ = std::min(samples_ + 1, kSamplesMax);
  const int parts = 1 + samples_ / 4;
  const Duration least = usual_service_ - usual_service_ / ((samples_ < kSettlingSamples ? 3 : 1) * (parts + 1));
  const Duration most = usual_service_ + usual_service_ / parts;
  usual_service_ = usual_service_ == Duration::zero() ? service : std::clamp(service, least, most);
}

void Silence::timed_out(const Options& options) {
  if (samples_ < kSettlingSamples)
    served(2 * std::clamp(usual_service_ * options.silence_factor, least(options), options.silence_max) /
           options.silence_factor);
}

Duration Silence::least(const Options& options) const {
  return std::cmp_less(samples_, options.samples_min) ? std::min(4 * options.silence_min, options.silence_max)
                                                      : options.silence_min;
}

Duration Silence::cautious_service(const Options& options) const {
  return std::cmp_less(samples_, options.samples_min) ? 4 * usual_service_ : usual_service_;
}

Duration Silence::limit(const Options& options) const {
  return std::clamp(cautious_service(options) * options.silence_factor, least(options), options.silence_max);
}

MonotonicTime Silence::since(const Connection& connection) {
  return std::max(connection.paid, connection.outstanding.front().since);
}

Silence::Verdict Silence::judge(MonotonicTime now, const Options& options, const Connection& connection) const {
  const Duration most = limit(options);
  if (connection.suspect && now - connection.suspect_since >= most) {
    // A seeder has nothing to say while it serves others, so only further requests can tell whether it is alive.
    constexpr std::uint32_t kSeederTimeoutsMax = 3;
    const bool may_be_busy = connection.done && connection.timeouts < kSeederTimeoutsMax;
    return may_be_busy || connection.heard >= connection.suspect_since ? Verdict::kForgive : Verdict::kClose;
  }
  if (connection.outstanding.empty() || now - since(connection) < most) return Verdict::kFine;
  return Verdict::kSilent;
}

bool Silence::trickles(MonotonicTime now, const Options& options, const Connection& connection) const {
  if (!connection.payload_since || usual_service_ == Duration::zero()) return false;
  // No upper limit: where every link is slow, long pieces may take minutes.
  return now - *connection.payload_since >=
         std::max(cautious_service(options) * options.silence_factor, least(options));
}

bool Silence::is_late(MonotonicTime now, const Options& options, const Connection& connection,
                      std::uint32_t piece) const {
  if (usual_service_ == Duration::zero()) return false;
  const auto request = std::ranges::find(connection.outstanding, piece, &Outstanding::piece);
  if (request == connection.outstanding.end()) return false;
  // The wait for its turn is over once the piece has begun, and moving it then wastes what was sent.
  const MonotonicTime began = connection.receiving == piece ? connection.payload_since.value_or(now) : request->since;
  return now - std::max(began, connection.last_piece) >= std::max(cautious_service(options) * 2, least(options) / 2);
}

void Silence::payload_ended(MonotonicTime now, const Options& options, Connection& connection) {
  if (!connection.payload_since) return;
  if (connection.slow) connection.rests_until = now + (now - *connection.payload_since) * options.silence_factor;
  connection.last_payload_began = *connection.payload_since;
  connection.payload_since.reset();
}

}  // namespace kraken::p2p::swarm
