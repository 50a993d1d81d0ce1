#pragma once
// Silence: when a giver that owes pieces has said nothing for too long, or so little that it might as well be silent.
// Measured against how long a piece usually takes on this host, so that a slow network is neither. Pure. Threads: one
// owner.

#include "src/p2p/swarm/connection.h"
#include "src/p2p/swarm/options.h"

namespace kraken::p2p::swarm {

class Silence {
 public:
  enum class Verdict : std::uint8_t {
    kFine,
    kSilent,   // its pieces are to be asked of others
    kForgive,  // it was suspected, and has been heard since
    kClose,    // it was suspected, and is silent still
  };

  /// A piece came `service` after it was asked for, or after the one before.
  void served(Duration service);
  /// Raises an early estimate. Otherwise only requests that beat the limit would count, and a low limit would stay low.
  void timed_out(const Options& options);
  Duration usual_service() const { return usual_service_; }
  Duration limit(const Options& options) const;
  /// When the giver was last known to do what it owes.
  static MonotonicTime since(const Connection& connection);
  Verdict judge(MonotonicTime now, const Options& options, const Connection& connection) const;

  /// The piece that is coming takes far longer than others did. Never before any came: there is nothing to compare
  /// with.
  bool trickles(MonotonicTime now, const Options& options, const Connection& connection) const;
  /// With a piece that a reader waits for. Sooner than silence, and the giver is not blamed.
  bool is_late(MonotonicTime now, const Options& options, const Connection& connection, std::uint32_t piece) const;
  /// What was coming is here, or was read and dropped: a slow giver rests in proportion to the time that it took.
  static void payload_ended(MonotonicTime now, const Options& options, Connection& connection);

 private:
  Duration least(const Options& options) const;
  /// The first pieces come over idle links, and understate what the next will take.
  Duration cautious_service(const Options& options) const;

  Duration usual_service_{};
  int samples_ = 0;  // counted until they no longer matter
};

}  // namespace kraken::p2p::swarm
