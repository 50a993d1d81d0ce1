#include "src/p2p/planner.h"

#include <algorithm>

#include "src/p2p/sessions.h"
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
  session->needs_plan = false;
  if (!session->downloading || session->failed || session->swarm.is_verified()) return;
  const std::uint32_t count = session->metainfo().piece_count();
  const bool is_background = session == filling_.lock();
  Bitfield wanted(count);
  if (session->is_window()) {
    wanted = move_window(*session);
  } else if (session->is_lazy() && !is_background) {
    for (const auto& [reader, demand] : session->readers) add_demand(wanted, demand, count);
    if (const auto& ahead = session->read_ahead)
      wanted.set_range(session->metainfo().piece_at(ahead->offset), session->metainfo().piece_at(ahead->end() - 1) + 1);
  } else {
    wanted.set_all();
  }
  Bitfield barred = session->unchecked;
  if (session->is_hashed) barred.set_range(session->info.hashes_end(), count);
  wanted.subtract(barred);
  session->swarm.want(now(), std::move(wanted), is_background);
  sessions().settle(session);
}

/// Two thirds of a window lie ahead of its readers. The rest serves peers that lag behind.
Bitfield Planner::move_window(Session& session) {
  const std::uint32_t capacity = session.torrent->window();
  const Bitfield& have = session.swarm.have();
  auto served = static_cast<std::uint32_t>(std::min<std::size_t>(session.readers.size(), capacity / kWindowPiecesMin));
  const std::uint32_t ahead = capacity / std::max(served, 1U) * 2 / 3;
  if (capacity < have.size()) session.swarm.set_window(ahead);
  Bitfield wanted(have.size());
  Bitfield erasable = have;
  for (const auto& [reader, demand] : session.readers) {
    if (served > 0) {  // the others wait for their turn
      add_demand(wanted, demand, ahead);
      --served;
    }
    if (!demand.position) continue;
    erasable.set(*demand.position, false);
    if (*demand.position > 0) erasable.set(*demand.position - 1, false);
  }
  erasable.subtract(wanted);
  for (const auto& [id, link] : session.links)
    if (link->upload) erasable.set(*link->upload, false);
  std::uint32_t held = have.count() + wanted.count() - have.count_common(wanted);
  for (std::uint32_t piece = erasable.first_set(0); held > capacity && piece < have.size();
       piece = erasable.first_set(piece + 1)) {
    // If erasing fails, the disk fills and a write reports it.
    if (!session.writer->post(
            [torrent = session.torrent, piece] { [[maybe_unused]] const auto erased = erase_piece(*torrent, piece); }))
      break;
    session.swarm.remove_local(piece);
    --held;
  }
  return wanted;
}

void Planner::note_demand(const SessionPtr& session, Interest interest) {
  if (session->swarm.is_verified()) return;
  session->interest = std::max(session->interest, interest);
  demanded_at_ = now();
  if (const SessionPtr paused = std::exchange(filling_, {}).lock()) plan(paused);
  plan(session);
}

/// One lazily read blob at a time is completed, while no client waits for anything.
void Planner::choose_filling() {
  SessionPtr chosen;
  for (const auto& [swarm, session] : sessions().all()) {
    if (!session->downloading || session->swarm.has_all()) continue;
    if (session->is_lazy() ? !session->readers.empty() : session->swarm.needed().count() > 0) demanded_at_ = now();
    const bool has_work = session->is_lazy() && !session->is_window() && session->prefix < session->info.hashes_end();
    if (has_work && (!chosen || session->read_at > chosen->read_at)) chosen = session;
  }
  if (!options_.fills_in_background || now() - demanded_at_ < kIdleAfter) chosen = nullptr;
  const SessionPtr before = std::exchange(filling_, chosen).lock();
  if (before == chosen) return;
  if (before) plan(before);
  if (chosen) plan(chosen);
}

}  // namespace kraken::p2p
