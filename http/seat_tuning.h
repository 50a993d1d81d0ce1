#pragma once
// The numbers that decide how a node that is short of CPU is shared. `scripts/bench overload/flood` shows their effect.

#include <cstddef>
#include <cstdint>

#include "src/base/clock.h"

namespace kraken::http::seating {

/// The load is measured over windows of this length, which span several periods of a CPU quota.
inline constexpr Duration kWindow = std::chrono::milliseconds(300);
/// A window is busy if the process has used this part of its CPU time.
inline constexpr double kBusyLoad = 0.95;
/// A shortage outlasts the last sign of it by this long.
inline constexpr Duration kShortageLasts = std::chrono::seconds(2);

/// The seats at the start of a shortage. There is always at least one of each kind.
inline constexpr double kWriteSeatsPerCore = 4;
inline constexpr double kReadSeatsPerCore = 16;
/// A user who holds fewer seats than this needs no free one to read. A runtime pulls three layers at a time.
inline constexpr std::size_t kOwnReadSeats = 3;
/// A user floods the node with at least this many requests, if they are also this part of all.
inline constexpr std::size_t kFloodRequests = 12;
inline constexpr double kFloodPart = 0.3;

/// The part of a CPU quota that paced work may use. It stays below kBusyLoad, so that a shortage can end.
inline constexpr double kUsualShare = 0.85;
/// The part while several users have recently competed for a busy node.
inline constexpr double kContestedShare = 0.6;
inline constexpr Duration kContestLasts = std::chrono::seconds(5);
/// Paced work can save up its share of one period.
inline constexpr Duration kQuotaPeriod = std::chrono::milliseconds(100);
/// Paced work gets a new share after this long without one, whatever else uses the CPU.
inline constexpr Duration kRestMax = std::chrono::milliseconds(500);

/// A transfer goes to the end of its user's line after this many bytes.
inline constexpr std::uint64_t kTurnBytes = 256 << 10;
/// A request that holds a seat for longer is waiting for something other than the CPU, and loses the seat.
inline constexpr Duration kLease = std::chrono::seconds(1);
/// How often waiters are reconsidered while no request arrives or ends.
inline constexpr Duration kTick = std::chrono::milliseconds(50);

}  // namespace kraken::http::seating
