#include "src/p2p/planner.h"

#include <algorithm>

#include "src/p2p/context.h"
#include "src/p2p/link.h"
#include "src/p2p/window.h"

namespace kraken::p2p {
namespace {

constexpr Duration kIdleAfter = std::chrono::milliseconds(250);  // a starting container reads again sooner

/// Adds up to `count` pieces that the reader will need next.
void add_demand(Bitfield& wanted, const Demand& demand, std::uint32_t count) {
  std::uint32_t piece = demand.position.value_or(0);
  if (!demand.ranges) return wanted.set_range(piece, demand.position ? std::min(piece + count, wanted.size()) : 0);
  for (piece = demand.ranges->first_set(piece); piece < wanted.size() && count > 0; --count) {
    wanted.set(piece);
    piece = demand.ranges->first_set(piece + 1);
  }
}

}  // namespace

void Planner::plan(const SessionPtr& session) {
  session->readers.needs_plan = false;
  if (!session->is_download() || session->failure() || session->swarm().is_verified()) return;
  const std::uint32_t count = session->metainfo().piece_count();
  const bool is_background = session == filling_.lock();
  Bitfield wanted(count);
  if (session->is_window()) {
    wanted = move_window(*session);
  } else if (session->is_lazy() && !is_background) {
    for (const auto& [reader, demand] : session->readers.demands) add_demand(wanted, demand, count);
    if (const auto& ahead = session->readers.read_ahead)
      wanted.set_range(session->metainfo().piece_at(ahead->offset), session->metainfo().piece_at(ahead->end() - 1) + 1);
  } else {
    wanted.set_all();
  }
  Bitfield barred = session->verification.unchecked;
  if (session->is_hashed()) barred.set_range(session->info().hashes_end(), count);
  wanted.subtract(barred);
  session->steer().want(now(), std::move(wanted), is_background);
}

/// Two thirds of a window lie ahead of its readers. The rest serves peers that lag behind.
Bitfield Planner::move_window(Session& session) {
  const std::uint32_t capacity = session.torrent()->window();
  const Bitfield& have = session.swarm().have();
  auto served =
      static_cast<std::uint32_t>(std::min<std::size_t>(session.readers.demands.size(), capacity / kWindowPiecesMin));
  const std::uint32_t ahead = capacity / std::max(served, 1U) * 2 / 3;
  if (capacity < have.size()) session.steer().set_window(ahead);
  Bitfield wanted(have.size());
  Bitfield erasable = have;
  for (const auto& [reader, demand] : session.readers.demands) {
    if (served > 0) {  // the others wait for their turn
      add_demand(wanted, demand, ahead);
      --served;
    }
    if (!demand.position) continue;
    erasable.set(*demand.position, false);
    if (*demand.position > 0) erasable.set(*demand.position - 1, false);
  }
  erasable.subtract(wanted);
  for (const auto& [id, link] : session.links())
    for (PieceRun run = link->sending.run.value_or(PieceRun{0, 0}); run.count > 0; --run.count)
      erasable.set(run.end() - 1, false);
  std::uint32_t held = have.count() + wanted.count() - have.count_common(wanted);
  for (std::uint32_t piece = erasable.first_set(0); held > capacity && piece < have.size();
       piece = erasable.first_set(piece + 1)) {
    // If erasing fails, the disk fills and a write reports it.
    if (!session.writer()->post([torrent = session.torrent(), piece] {
          [[maybe_unused]] const auto erased = erase_piece(*torrent, piece);
        }))
      break;
    session.steer().remove_local(piece);
    --held;
  }
  return wanted;
}

void Planner::note_demand(const SessionPtr& session, Interest interest) {
  if (session->swarm().is_verified()) return;
  session->readers.interest = std::max(session->readers.interest, interest);
  demanded_at_ = now();
  if (const SessionPtr paused = std::exchange(filling_, {}).lock()) plan(paused);
  plan(session);
}

/// One lazily read blob at a time is completed, while no client waits for anything.
void Planner::choose_filling(const std::vector<SessionPtr>& sessions) {
  SessionPtr chosen;
  for (const SessionPtr& session : sessions) {
    if (!session->is_download() || session->swarm().has_all()) continue;
    if (session->is_lazy() ? !session->readers.demands.empty() : session->swarm().needed().count() > 0)
      demanded_at_ = now();
    const bool has_work =
        session->is_lazy() && !session->is_window() && session->prefix() < session->info().hashes_end();
    if (has_work && (!chosen || session->readers.left_at > chosen->readers.left_at)) chosen = session;
  }
  if (!fills_in_background_ || now() - demanded_at_ < kIdleAfter) chosen = nullptr;
  const SessionPtr before = std::exchange(filling_, chosen).lock();
  if (before == chosen) return;
  if (before) plan(before);
  if (chosen) plan(chosen);
}

}  // namespace kraken::p2p
