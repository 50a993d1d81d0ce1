#include "src/p2p/uploader.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/p2p/links.h"
#include "src/p2p/piece_proof.h"
#include "src/p2p/sessions.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t kSendBytes = 1 << 20;        // between two reports of an upload's progress
constexpr std::uint64_t kQuantumBytes = 256 * 1024;  // the same under a rate limit
constexpr std::uint64_t kMessageBytes = 2048;        // less than this at the device is not part of a piece

/// Checks a piece that has to be read from the disk, and loads its midstates. kNotFound: a window has moved past it.
net::Task<void> load_piece(net::FilePool& pool, Session& session, std::uint32_t piece) {
  if (!session.swarm.have().test(piece)) co_return fail(Code::kNotFound, "piece not available");
  const Torrent& torrent = *session.torrent;
  const std::uint64_t offset = session.metainfo().piece_offset(piece);
  const std::uint64_t bytes = session.metainfo().piece_bytes(piece);
  const ByteRange hinted = midstate_range(session.metainfo(), piece);
  const std::uint64_t span = offset / Midstates::kSpanBytes;
  const bool loads = torrent.midstate_log() != nullptr &&
                     std::min(hinted.end(), session.metainfo().length) >= (span + 1) * Midstates::kSpanBytes &&
                     !session.midstates->of(span);
  blob::PieceChecks* const checks = torrent.checks();
  if (checks == nullptr || (!loads && checks->ready(torrent.fd(), offset, bytes))) co_return Result<>{};
  co_return co_await run_patiently(pool, [&] {
    if (loads) torrent.midstate_log()->load(*session.midstates, hinted.offset, hinted.length);
    return checks->make_ready(torrent.fd(), offset, bytes);
  });
}

}  // namespace

/// A connection with nothing at the device waits for its receiver, so another upload would not slow it down.
std::uint64_t Uploader::uplink_backlog() {
  constexpr std::uint32_t kSampleEvery = 16;  // while the link keeps up
  if (++looks_since_backlog_ > kSampleEvery && looks_since_backlog_ % kSampleEvery != 0) return 0;
  std::uint64_t backlog = 0;
  std::erase_if(uploading_, [&](const LinkPtr& link) {
    const auto [at_device, in_socket] = link->wire->send_queue();
    if (at_device >= kMessageBytes) {
      backlog += at_device + in_socket;
      looks_since_backlog_ = 0;
    }
    if (at_device >= kMessageBytes || !link->has_upload_begun) backlog += link->upload_left;
    return !link->upload && at_device + in_socket < kMessageBytes;
  });
  return backlog;
}

void Uploader::give() {
  if (giver_.waiting() == 0) return;
  for (const swarm::Upload& upload : giver_.take(now(), uplink_backlog())) {
    const LinkPtr& link = links().all().at(upload.connection);
    link->upload = upload.piece;
    link->upload_left = link->session->metainfo().piece_bytes(upload.piece);
    link->has_upload_begun = false;
    if (std::ranges::find(uploading_, link) == uploading_.end()) uploading_.push_back(link);
    link->wake.notify();
  }
  if (const MonotonicTime next = giver_.next_tick(now()); next < give_at_) {
    give_at_ = next;
    give_sooner_.notify();
  }
}

net::Task<void> Uploader::give_loop() {
  while (!stopped_) {
    if (give_at_ <= now()) {
      give_at_ = MonotonicTime::max();
      give();
    }
    const auto waited =
        co_await give_sooner_.wait(give_sooner_.version(), std::clamp<Duration>(give_at_ - now(), 100us, 1h));
    if (!waited && waited.error().code == Code::kCancelled) break;
  }
  co_return Result<>{};
}

net::Task<void> Uploader::send_piece(LinkPtr link, std::uint32_t piece) {
  const SessionPtr session = link->session;
  const std::uint64_t bytes = session->metainfo().piece_bytes(piece);
  link->has_upload_begun = true;
  const auto loaded = co_await load_piece(pool_, *session, piece);
  if (loaded) {
    KR_CO_CHECK(co_await send_payload(link, piece));
    link->active_at = session->used_at = session->given_at = now();
    totals_.bytes_given += bytes;
    session->bytes_given += bytes;
    link->bytes_to += bytes;
    ++totals_.pieces_given;
    counters_.given.add(static_cast<double>(bytes));
    counters_.pieces_given.add();
    session->swarm.gave(now(), link->id, piece);
    giver_.awaited(link->id, session->swarm.first_missing_of(link->id));
  } else if (loaded.error().code == Code::kCancelled) {
    co_return loaded;
  } else if (loaded.error().code == Code::kNotFound) {
    links().queue(*link, PieceError{piece, loaded.error().detail});
  } else {
    log::error("p2p.damaged", "digest={} piece={} error={}", session->metainfo().digest.str(), piece,
               loaded.error().to_string());
    if (loaded.error().code == Code::kCorrupt) session->torrent->damaged(piece);
    links().queue(*link, PieceError{piece, "piece is corrupt"});
  }
  link->upload.reset();
  link->upload_left = 0;
  giver_.finished(link->id);
  give();
  sessions().settle(session);
  co_return Result<>{};
}

net::Task<void> Uploader::send_payload(LinkPtr link, std::uint32_t piece) {
  Session& session = *link->session;
  std::uint64_t offset = session.metainfo().piece_offset(piece);
  std::uint64_t& left = link->upload_left;
  const ByteRange hinted = midstate_range(session.metainfo(), piece);
  std::string head = encode(
      PiecePayload{piece, static_cast<std::uint32_t>(left), session.midstates->encode(hinted.offset, hinted.length)});
  if (!link->closed) head.insert(0, link->take_frames());  // a Release must come last
  while (left > 0) {
    std::uint64_t step = std::min(left, kSendBytes);
    if (egress_.limited() || session.egress.limited()) {
      step = std::min(step, kQuantumBytes);
      // The head goes ahead, or the peer might request the piece elsewhere during the pause.
      if (!head.empty()) KR_CO_CHECK(co_await link->wire->write(std::exchange(head, {})));
      KR_CO_CHECK(co_await pause(delay(session.egress, step)));
      const Duration wait = delay(egress_, step);
      giver_.progress(now() + wait, link->id);  // it keeps its slot: another upload would only share the same limit
      KR_CO_CHECK(co_await pause(wait));
    }
    KR_CO_CHECK(co_await send_bytes(link, std::exchange(head, {}), offset, step));
    offset += step;
    left -= step;
    giver_.progress(now(), link->id);
  }
  co_return Result<>{};
}

net::Task<void> Uploader::send_bytes(LinkPtr link, std::string head, std::uint64_t offset, std::uint64_t bytes) {
  const Torrent& torrent = *link->session->torrent;
  const bool may_be_erased = torrent.window() > 0 && torrent.window() < torrent.metainfo().piece_count();
  if (!may_be_erased) co_return co_await link->wire->send_file(std::move(head), pool_, torrent.fd(), offset, bytes);
  head.resize(head.size() + bytes);
  KR_CO_CHECK(
      co_await run_patiently(pool_, [&] { return file::read_at(torrent.fd(), std::span(head).last(bytes), offset); }));
  co_return co_await link->wire->write(std::move(head));
}

void Uploader::remove_link(const LinkPtr& link) {
  std::erase(uploading_, link);
  giver_.disconnected(link->id);
}

}  // namespace kraken::p2p
