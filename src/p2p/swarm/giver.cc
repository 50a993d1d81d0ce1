#include "src/p2p/swarm/giver.h"

#include <algorithm>
#include <tuple>

namespace kraken::p2p::swarm {

bool Giver::requested(MonotonicTime now, ConnectionId connection, std::uint32_t piece, double share, std::uint64_t bytes, std::size_t torrent,
                      Scarcity scarcity, bool joins) {
  std::uint32_t count = 0;
  auto oldest = waiting_.end();
  for (auto one = waiting_.begin(); one != waiting_.end(); ++one) {
    if (one->connection != connection) continue;
    if (one->piece == piece) {
      one->asked = now;
      return true;
    }
    if (count++ == 0 || one->asked < oldest->asked) oldest = one;
  }
  if (count >= options_.waiting_each_max) {
    if (now - oldest->asked < options_.expired_after) return false;
    waiting_.erase(oldest);
  }
  waiting_.push_back({connection, piece, static_cast<std::uint32_t>(bytes), static_cast<float>(share), false, joins, scarcity, now, torrent});
  return true;
}

void Giver::cancelled(ConnectionId connection, std::uint32_t piece) {
  std::erase_if(waiting_, [&](const Waiting& one) { return one.connection == connection && one.piece == piece; });
}

void Giver::share_changed(ConnectionId connection, double share) {
  for (Waiting& one : waiting_)
    if (one.connection == connection) one.share = static_cast<float>(share);
}

void Giver::awaited(ConnectionId connection, std::uint32_t piece) {
  for (Waiting& one : waiting_)
    if (one.connection == connection && one.piece == piece) one.awaited = true;
}

void Giver::disconnected(ConnectionId connection) {
  std::erase_if(waiting_, [&](const Waiting& one) { return one.connection == connection; });
  finished(connection);
}

void Giver::progress(MonotonicTime now, ConnectionId connection) {
  for (Sending& one : sending_)
    if (one.connection == connection) one.progress = now;
}

void Giver::finished(ConnectionId connection) {
  std::erase_if(sending_, [&](const Sending& one) { return one.connection == connection; });
}

std::uint64_t Giver::lead_of(std::size_t torrent) const {
  const auto found = leads_.find(torrent);
  return found == leads_.end() ? 0 : found->second;
}

void Giver::charge(const Waiting& request) {
  const std::uint64_t caught_up = lead_of(request.torrent);
  for (auto one = leads_.begin(); one != leads_.end();) {
    one->second -= std::min(one->second, caught_up);
    one = one->second == 0 ? leads_.erase(one) : std::next(one);
  }
  if (waiting_.empty()) leads_.clear();  // nobody competes
  leads_[request.torrent] = request.bytes;
}

std::vector<Giver::Waiting>::iterator Giver::next(MonotonicTime now) {
  auto best = waiting_.end();
  std::tuple<Scarcity, std::uint64_t, float> least{Scarcity::kCommon, UINT64_MAX, 0};
  for (auto one = waiting_.begin(); one != waiting_.end(); ++one) {
    const bool is_urgent = one->scarcity == Scarcity::kOnlyCopy || (one->awaited && now - one->asked >= options_.awaited_after);
    const bool is_promoted = is_urgent || now - one->asked >= options_.yields_max;
    const std::tuple rank{is_promoted ? std::min(one->scarcity, Scarcity::kRare) : one->scarcity, lead_of(one->torrent), is_urgent ? -1 : one->share};
    if (rank >= least || std::ranges::find(sending_, one->connection, &Sending::connection) != sending_.end()) continue;
    best = one;
    least = rank;
  }
  return best;
}

Giver::Waiting Giver::take_run(std::vector<Waiting>::iterator first, std::uint32_t& count) {
  // The requests of a run arrive together, so they lie side by side.
  const auto follows = [](const Waiting& one, const Waiting& before) {
    return one.joins && one.connection == before.connection && one.piece == before.piece + 1;
  };
  while (first != waiting_.begin() && follows(*first, first[-1])) --first;
  Waiting run = *first;
  auto end = first + 1;
  for (count = 1; end != waiting_.end() && follows(*end, end[-1]) && count < kRunPiecesMax && run.bytes + end->bytes <= kRunBytesMax; ++end, ++count)
    run.bytes += end->bytes;
  waiting_.erase(first, end);
  return run;
}

std::vector<Upload> Giver::take(MonotonicTime now, std::uint64_t backlog) {
  uplink_.observe(now, backlog);
  is_backlogged_ = false;
  std::vector<Upload> started;
  auto moving = std::ranges::count_if(sending_, [&](const Sending& one) { return now - one.progress < options_.blocked_after; });
  for (; moving < options_.slots && sending_.size() < options_.uploads_max; ++moving) {
    const auto best = next(now);
    if (best == waiting_.end()) break;
    is_backlogged_ = best->bytes < options_.paced_below && uplink_.is_full(now);
    if (is_backlogged_) break;
    std::uint32_t count = 0;
    const Waiting run = take_run(best, count);
    uplink_.upload_started(now, run.bytes);
    charge(run);
    started.push_back({run.connection, run.piece, count});
    sending_.push_back({run.connection, now});
  }
  return started;
}

MonotonicTime Giver::next_tick(MonotonicTime now) const {
  MonotonicTime next = MonotonicTime::max();
  if (waiting_.empty()) return next;
  if (is_backlogged_) return uplink_.next_check(now);
  // Those that are blocked already gave their slots away when take() last ran.
  for (const Sending& one : sending_)
    if (one.progress + options_.blocked_after > now) next = std::min(next, one.progress + options_.blocked_after);
  return next;
}

}  // namespace kraken::p2p::swarm
