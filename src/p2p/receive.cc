// A payload's way from the socket to the file. Each span is read into a buffer on the connection's loop, and summed and
// hashed there while it is in that core's cache. The torrent's one writer only writes. It keeps the order, so what a
// connection wrote before its piece was given to another never lands on that one's bytes. A connection reads its next
// payload while the last one lands.

#include "src/p2p/receive.h"

#include <algorithm>
#include <atomic>

#include "src/base/file.h"
#include "src/base/integrity.h"
#include "src/base/memory_limit.h"
#include "src/p2p/piece_proof.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

/// One payload, until its verdict.
struct Receipt {
  Receipt(const Session& session, PieceRun pieces, std::shared_ptr<DiskPace> pace)
      : run(pieces),
        range(bytes_of(session.metainfo(), run)),
        torrent(session.torrent()),
        disk(std::move(pace)),
        abandoned(session.abandoned()),
        proof(session, run) {}

  void take(std::string_view span) {
    proof.update(span);
    taken += span.size();
    if (taken == range.length) is_good = proof.matches();
  }
  /// The last span of a wrong payload is not written.
  bool is_bad() const { return taken == range.length && !is_good; }

  const PieceRun run;
  const ByteRange range;
  const std::shared_ptr<Torrent> torrent;
  const std::shared_ptr<DiskPace> disk;
  const std::stop_token abandoned;
  PieceProof proof;
  std::uint64_t taken = 0;
  bool is_good = false;
  bool is_wanted = true;  // no span was left out
  Result<> written;       // the writer's while anything is pending
  std::atomic<std::uint32_t> pending{0};
  std::atomic<bool> is_held_up{false};  // the connection waits for kJobsFew; else only the last span is worth waking the loop
  net::Event landed;
};

namespace {

constexpr std::uint32_t kJobsMax = 4;
constexpr std::uint32_t kJobsFew = 2;   // from here on a connection that had to wait reads again
constexpr std::size_t kLandingMax = 8;  // payloads of a connection
constexpr Duration kDiskPatience = 1h;
static_assert(BufferPool::kBufferBytes == Midstates::kSpanBytes && BufferPool::kBufferBytes == swarm::kRunBytesMax);

/// Hands the span that the receipt took last to the writer. False: the pool is full.
bool post_span(net::Strand& writer, const std::shared_ptr<Receipt>& receipt, const std::shared_ptr<BufferPool::Buffer>& buffer, std::size_t bytes) {
  ++receipt->pending;
  const bool is_taken = writer.post([receipt, buffer, bytes, end = receipt->taken] {
    const auto write = [&]() -> Result<> {
      KR_CHECK(file::write_at(receipt->torrent->fd(), {buffer->span().data(), bytes}, receipt->range.offset + end - bytes));
      return end == receipt->range.length ? receipt->proof.keep() : Result<>();
    };
    // What a failed session has queued must not keep a slow disk, and the pool, from its successor.
    if (receipt->written && !receipt->abandoned.stop_requested()) receipt->written = receipt->disk->watch(write);
    *buffer = {};
    if (const std::uint32_t left = --receipt->pending; left == 0 || (left == kJobsFew && receipt->is_held_up)) receipt->landed.notify();
  });
  if (!is_taken) --receipt->pending;
  return is_taken;
}

net::Task<void> until_landed(std::shared_ptr<Receipt> receipt, std::uint32_t pending_max) {
  receipt->is_held_up = pending_max > 0;
  for (;;) {
    const auto seen = receipt->landed.version();
    if (receipt->pending <= pending_max) co_return Result<>{};
    KR_CO_CHECK(co_await receipt->landed.wait(seen, kDiskPatience));
  }
}

/// False if another connection has taken one of the pieces over.
bool may_write(const Link& link, PieceRun run) {
  for (std::uint32_t piece = run.first; piece < run.end(); ++piece)
    if (!link.session->swarm().may_write(link.id, piece)) return false;
  return !link.session->failure();
}

}  // namespace

Receiver::Receiver(Context& context, Guard& guard)
    : context_(context), guard_(guard), buffers_(BufferPool::count_for(context.loop_count(), memory_limit())) {}

std::optional<Violation> Receiver::expect(Link& link, const MoreMidstates& message) {
  link.receiving.midstates += message.midstates;
  const std::uint64_t spans = link.session->metainfo().piece_length / Midstates::kSpanBytes + 1;
  if (link.receiving.midstates.size() <= spans * Midstates::kBytes) return std::nullopt;
  return Violation{Breach::kBadLength, "more midstates than a piece has"};
}

net::Task<void> Receiver::read_span(LinkPtr link, Receipt& receipt, std::span<char> into) {
  const auto take = [&receipt, is_wanted = receipt.is_wanted, span = std::string_view(into.data(), into.size())] {
    if (is_wanted) receipt.take(span);
  };
  while (!into.empty()) {
    KR_CO_TRY(const auto count, co_await link->wire->read_payload(into, take));
    into = into.subspan(count);
    link->session->bytes_arrived(link->id);
  }
  co_return Result<>{};
}

net::Task<std::optional<Violation>> Receiver::receive(LinkPtr link, PiecePayload payload) {
  Session& session = *link->session;
  const PieceRun run = payload.run();
  // Else the verdict on the first bytes would be taken for one on these.
  const auto overlaps = [run](PieceRun other) { return other.first < run.end() && run.first < other.end(); };
  if (std::ranges::any_of(link->receiving.landing, overlaps)) KR_CO_CHECK(co_await until_judged(link));
  for (std::uint32_t piece = run.first; piece < run.end(); ++piece) {
    if (!session.steer().payload_begins(now(), link->id, piece))
      co_return Violation{Breach::kUnasked, fmt::format("unrequested payload for piece {}", piece)};
  }
  const auto receipt = std::make_shared<Receipt>(session, run, disk_);
  receipt->is_wanted = may_write(*link, run);
  const std::string midstates = std::exchange(link->receiving.midstates, {}) + payload.midstates;
  const ByteRange hinted = midstate_range(receipt->range);
  if (receipt->is_wanted) session.midstates()->decode(hinted.offset, hinted.length, midstates);
  for (std::uint64_t left = payload.length; left > 0;) {
    const std::size_t bytes = std::min<std::uint64_t>(left, BufferPool::kBufferBytes);
    if (receipt->pending == kJobsMax) KR_CO_CHECK(co_await until_landed(receipt, kJobsFew));
    KR_CO_CHECK(co_await throttle(&session, bytes));  // without a buffer, which other torrents may need
    const auto buffer = std::make_shared<BufferPool::Buffer>();
    KR_CO_TRY(*buffer, co_await buffers_.acquire());
    KR_CO_CHECK(co_await read_span(link, *receipt, buffer->span().first(bytes)));
    for (;;) {
      receipt->is_wanted = receipt->is_wanted && may_write(*link, run);
      if (!receipt->is_wanted || receipt->is_bad() || post_span(*session.writer(), receipt, buffer, bytes)) break;
      KR_CO_CHECK(co_await net::sleep_for(2ms));
    }
    left -= bytes;
  }
  session.steer().payload_ends(now(), link->id);
  session.steer().set_run_max(link->id, run_max(*link));
  KR_CO_CHECK(co_await until_judged(link, kLandingMax - 1));
  link->receiving.landing.push_back(run);
  context_.scope.spawn("p2p.land", land(link, receipt));
  co_return std::optional<Violation>{};
}

net::Task<void> Receiver::until_judged(LinkPtr link, std::size_t landing_max) {
  Receiving& receiving = link->receiving;
  while (receiving.landing.size() > landing_max && !link->is_closed)
    KR_CO_CHECK(co_await receiving.landed.wait(receiving.landed.version(), kDiskPatience));
  co_return Result<>{};
}

net::Task<void> Receiver::land(LinkPtr link, std::shared_ptr<Receipt> receipt) {
  if (const auto landed = co_await until_landed(receipt, 0)) {
    judge(*link, *receipt);
  } else {
    link->session->fail(landed.error().within("writing a piece"));
  }
  std::erase(link->receiving.landing, receipt->run);
  link->receiving.landed.notify();
  co_return Result<>{};
}

void Receiver::judge(Link& link, const Receipt& receipt) {
  Session& session = *link.session;
  const PieceRun run = receipt.run;
  if (!receipt.written) return session.fail(receipt.written.error().within("writing a piece"));
  if (!receipt.is_wanted || !may_write(link, run)) {
    for (std::uint32_t piece = run.first; piece < run.end(); ++piece) session.steer().payload_dropped(now(), link.id, piece);
    context_.totals.discarded_pieces += run.count;
    context_.counters.discarded.add(run.count);
    return;
  }
  const PeerInfo& peer = link.terms.peer;
  if (!receipt.is_good) {
    ++context_.totals.bad_pieces;
    integrity_failures("piece").add();
    context_.counters.bad_pieces.add();
    session.steer().piece_bad(now(), link.id, run.first);  // which closes it
    return guard_.breach(peer, {Breach::kBadPiece, fmt::format("checksum mismatch in piece {}", run.first)});
  }
  count_received(session, peer.origin, receipt.range.length);
  link.receiving.bytes += receipt.range.length;
  if (link.terms.crosses_zones) context_.counters.across_zones.add(static_cast<double>(receipt.range.length));
  for (std::uint32_t piece = run.first; piece < run.end(); ++piece) receipt.proof.trust(piece);
  session.pieces_arrived(peer, link.id, run);
}

net::Task<void> Receiver::store_piece(SessionPtr session, std::uint32_t piece, std::string_view content) {
  const auto receipt = std::make_shared<Receipt>(*session, PieceRun{piece, 1}, disk_);
  if (content.size() != receipt->range.length) content = {};
  while (!content.empty()) {
    if (receipt->pending == kJobsMax) KR_CO_CHECK(co_await until_landed(receipt, kJobsFew));
    const auto buffer = std::make_shared<BufferPool::Buffer>();
    KR_CO_TRY(*buffer, co_await buffers_.acquire());
    const std::size_t bytes = content.copy(buffer->span().data(), BufferPool::kBufferBytes);
    receipt->take(content.substr(0, bytes));
    content.remove_prefix(bytes);
    while (!session->failure() && !receipt->is_bad() && !post_span(*session->writer(), receipt, buffer, bytes))
      KR_CO_CHECK(co_await net::sleep_for(2ms));
    KR_CO_CHECK(co_await net::yield());
  }
  KR_CO_CHECK(co_await until_landed(receipt, 0));
  if (!receipt->written) session->fail(receipt->written.error().within("writing a piece"));
  if (session->failure()) co_return std::unexpected(*session->failure());
  if (!receipt->is_good) co_return fail(Code::kCorrupt, "a node returned corrupt data");
  receipt->proof.trust(piece);
  co_return Result<>{};
}

void Receiver::count_received(Session& session, bool from_origin, std::uint64_t bytes) {
  (from_origin ? context_.totals.bytes_from_origins : context_.totals.bytes_from_peers) += bytes;
  (from_origin ? context_.counters.from_origins : context_.counters.from_peers).add(static_cast<double>(bytes));
  (from_origin ? session.traffic.bytes_from_origins : session.traffic.bytes_from_peers) += bytes;
}

std::uint32_t Receiver::run_max(const Link& link) const {
  // Bytes that wait for a limit arrive at once, however slow it is.
  if (!link.wire->is_fast() || ingress_.limited() || link.session->traffic.ingress.limited()) return 1;
  return static_cast<std::uint32_t>(std::max<std::uint64_t>(swarm::kRunBytesMax / link.session->metainfo().piece_length, 1));
}

net::Task<void> Receiver::throttle(Session* session, std::uint64_t bytes) {
  if (session != nullptr && session->traffic.ingress.limited()) KR_CO_CHECK(co_await pause(delay(session->traffic.ingress, bytes)));
  if (!ingress_.limited()) co_return Result<>{};
  co_return co_await pause(delay(ingress_, bytes));
}

}  // namespace kraken::p2p
