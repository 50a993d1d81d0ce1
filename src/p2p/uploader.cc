#include "src/p2p/uploader.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/p2p/piece_proof.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t kSendBytes = 1 << 20;        // between two reports of an upload's progress
constexpr std::uint64_t kQuantumBytes = 256 * 1024;  // the same under a rate limit
constexpr std::uint64_t kMessageBytes = 2048;        // less than this at the device is not part of a piece

/// Checks pieces that have to be read from the disk, and loads their midstates. kNotFound: a window has moved past one.
net::Task<void> load(net::FilePool& pool, Session& session, PieceRun run) {
  if (session.swarm().have().first_missing(run.first) < run.end())
    co_return fail(Code::kNotFound, "piece not available");
  Torrent& torrent = *session.torrent();
  const MetaInfo& metainfo = session.metainfo();
  const ByteRange range = bytes_of(metainfo, run);
  const ByteRange hinted = midstate_range(range);
  const std::uint64_t span = range.offset / Midstates::kSpanBytes;
  const bool loads = torrent.midstate_log() != nullptr &&
                     std::min(hinted.end(), metainfo.length) >= (span + 1) * Midstates::kSpanBytes &&
                     !session.midstates()->of(span);
  blob::PieceChecks* const checks = torrent.checks();
  if (!loads && (checks == nullptr || checks->ready(torrent.fd(), range.offset, range.length))) co_return Result<>{};
  co_return co_await run_patiently(pool, [&]() -> Result<> {
    if (loads) torrent.midstate_log()->load(*session.midstates(), hinted.offset, hinted.length);
    if (checks == nullptr || checks->ready(torrent.fd(), range.offset, range.length)) return {};
    for (std::uint32_t piece = run.first; piece < run.end(); ++piece)
      KR_CHECK(checks->make_ready(torrent.fd(), metainfo.piece_offset(piece), metainfo.piece_bytes(piece)));
    return {};
  });
}

/// The frames in front of a payload's bytes.
std::string head_of(const Link& link, PieceRun run) {
  const ByteRange range = bytes_of(link.session->metainfo(), run);
  const ByteRange hinted = midstate_range(range);
  std::string midstates = link.session->midstates()->encode(hinted.offset, hinted.length);
  std::string head;
  // Uber Kraken logs an error for a message that it does not know.
  for (; link.terms.is_reusable && midstates.size() > kMidstatesBytesMax; midstates.erase(0, kMidstatesBytesMax))
    head += encode(MoreMidstates{midstates.substr(0, kMidstatesBytesMax)});
  return head +
         encode(PiecePayload{run.first, static_cast<std::uint32_t>(range.length), std::move(midstates), run.count});
}

}  // namespace

void Uploader::remove_link(const LinkPtr& link) {
  links_.erase(link->id);
  std::erase(uploading_, link);
  giver_.disconnected(link->id);
}

std::optional<Violation> Uploader::request(Link& link, const PieceRequest& request) {
  if (!link.terms.may_take) return Violation{Breach::kNoRight, "the peer requested a piece without a capability"};
  swarm::Swarm& swarm = link.session->steer();
  if (request.offset != 0 || request.length != link.session->metainfo().piece_bytes(request.piece)) {
    link.send(PieceError{request.piece, "reading / writing chunk of piece not supported"});
  } else if (!swarm.have().test(request.piece)) {
    link.send(PieceError{request.piece, "piece not available"});
  } else if (!giver_.requested(now(), link.id, request.piece, swarm.share_of(link.id), request.length,
                               std::hash<SessionPtr>{}(link.session), swarm.requested(now(), link.id, request.piece),
                               request.joins)) {
    return Violation{Breach::kTooManyRequests, "too many pending requests"};
  }
  if (request.piece == swarm.first_missing_of(link.id)) giver_.awaited(link.id, request.piece);
  has_new_requests_ = true;
  return std::nullopt;
}

void Uploader::peer_advanced(const Link& link) {
  giver_.share_changed(link.id, link.session->swarm().share_of(link.id));
  giver_.awaited(link.id, link.session->swarm().first_missing_of(link.id));
}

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
    if (at_device >= kMessageBytes || !link->sending.has_begun) backlog += link->sending.left;
    return !link->sending.run && at_device + in_socket < kMessageBytes;
  });
  return backlog;
}

void Uploader::give() {
  has_new_requests_ = false;
  if (giver_.waiting() == 0) return;
  for (const swarm::Upload& upload : giver_.take(now(), uplink_backlog())) {
    const LinkPtr& link = links_.at(upload.connection);
    link->sending.run = {upload.piece, upload.count};
    link->sending.left = bytes_of(link->session->metainfo(), *link->sending.run).length;
    link->sending.has_begun = false;
    if (!std::ranges::contains(uploading_, link)) uploading_.push_back(link);
    link->out.wake.notify();
  }
  if (const MonotonicTime next = giver_.next_tick(now()); next < give_at_) {
    give_at_ = next;
    give_sooner_.notify();
  }
}

void Uploader::give_if_requested() {
  if (has_new_requests_) give();
}

net::Task<void> Uploader::give_loop() {
  while (!context_.is_stopped) {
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

net::Task<void> Uploader::send(LinkPtr link) {
  Session& session = *link->session;
  const PieceRun run = *link->sending.run;
  link->sending.has_begun = true;
  const auto loaded = co_await load(context_.pool, session, run);
  if (loaded) {
    KR_CO_CHECK(co_await send_payload(link, run));
    count_sent(*link, run);
  } else {
    const Error& error = loaded.error();
    if (error.code == Code::kCancelled) co_return loaded;
    if (error.code != Code::kNotFound)
      log::error("p2p.damaged", "digest={} piece={} error={}", session.metainfo().digest, run.first, error.to_string());
    if (error.code == Code::kCorrupt) session.torrent()->damaged(run.first);
    for (std::uint32_t piece = run.first; piece < run.end(); ++piece)
      link->send(PieceError{piece, error.code == Code::kNotFound ? error.detail : "piece is corrupt"});
  }
  link->sending.run.reset();
  link->sending.left = 0;
  giver_.finished(link->id);
  give();
  co_return Result<>{};
}

void Uploader::count_sent(Link& link, PieceRun run) {
  Session& session = *link.session;
  const std::uint64_t bytes = bytes_of(session.metainfo(), run).length;
  session.note_use();
  link.active_at = session.traffic.given_at = now();
  link.sending.bytes += bytes;
  session.traffic.bytes_given += bytes;
  context_.totals.bytes_given += bytes;
  context_.totals.pieces_given += run.count;
  context_.counters.given.add(static_cast<double>(bytes));
  context_.counters.pieces_given.add(run.count);
  for (std::uint32_t piece = run.first; piece < run.end(); ++piece) session.steer().gave(now(), link.id, piece);
  giver_.awaited(link.id, session.swarm().first_missing_of(link.id));
}

net::Task<void> Uploader::send_payload(LinkPtr link, PieceRun run) {
  TokenBucket& own_limit = link->session->traffic.egress;
  std::uint64_t offset = link->session->metainfo().piece_offset(run.first);
  std::uint64_t& left = link->sending.left;
  std::string head = head_of(*link, run);
  if (!link->is_closed) head.insert(0, link->out.take());  // a Release must come last
  while (left > 0) {
    std::uint64_t step = std::min(left, kSendBytes);
    if (egress_.limited() || own_limit.limited()) {
      step = std::min(step, kQuantumBytes);
      // The head goes ahead, or the peer might request the piece elsewhere during the pause.
      if (!head.empty()) KR_CO_CHECK(co_await link->wire->write(std::exchange(head, {})));
      KR_CO_CHECK(co_await pause(delay(own_limit, step)));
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
  const Torrent& torrent = *link->session->torrent();
  if (!torrent.erases_pieces())
    co_return co_await link->wire->send_file(std::move(head), context_.pool, torrent.fd(), offset, bytes);
  head.resize(head.size() + bytes);
  KR_CO_CHECK(co_await run_patiently(context_.pool,
                                     [&] { return file::read_at(torrent.fd(), std::span(head).last(bytes), offset); }));
  co_return co_await link->wire->write(std::move(head));
}

}  // namespace kraken::p2p
