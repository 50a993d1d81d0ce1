#include "src/p2p/receive.h"

#include <atomic>
#include <vector>

#include "src/base/file.h"
#include "src/base/integrity.h"
#include "src/base/log.h"
#include "src/net/io.h"
#include "src/p2p/piece_proof.h"
#include "src/p2p/links.h"
#include "src/p2p/sessions.h"

// A piece's way from the socket to the file: read into a buffer on the loop, summed and written by the torrent's one writer, for which up to
// kJobsMax buffers of a connection wait. The piece's sum is put together from the buffers' sums. The writer keeps the order, so what a
// connection wrote before its piece was given to another never lands on that one's bytes. A connection reads its next piece while the last
// one lands: to wait there for another thread, once a piece, would cost a third of its rate. Pieces are hashed side by side, on any thread of
// the pool.

namespace kraken::p2p {

using namespace std::chrono_literals;

struct Receipt {
  Receipt(const Session& session, std::uint32_t piece) : abandoned(session.abandoned.get_token()) {
    if (session.is_hashed && piece < session.info.hashes_end()) proof.emplace(session.info, piece, session.midstates);
  }

  /// What a failed session has queued must not keep a slow disk, and the pool, from its successor.
  bool should_continue() const { return written && !abandoned.stop_requested(); }

  const std::stop_token abandoned;
  std::optional<PieceProof> proof;  // none: the CRC-32 decides
  // The writer's while anything is pending.
  std::vector<std::uint32_t> sums;  // of the buffers, in order
  std::uint32_t sum = 0;            // of all of them
  Result<> written;
  bool is_good = false;
  std::atomic<std::uint32_t> pending{0};
  std::atomic<bool> is_held_up{false};  // the connection waits for kJobsFew; else only the last buffer is worth waking the loop
  net::Event landed;
  bool is_behind = false;  // earlier pieces are still landing, so another thread is worth waking for its hash
  bool is_wanted = true;  // the loop's: no buffer was left out
};

namespace {

constexpr std::uint32_t kJobsMax = 4;
constexpr std::uint32_t kJobsFew = 2;  // from here on a connection that had to wait reads again
constexpr std::size_t kLandingMax = 8;  // pieces of a connection
constexpr std::uint64_t kWorthAThreadBytes = 128 * 1024;
constexpr Duration kDiskPatience = 1h;
static_assert(BufferPool::kBufferBytes == blob::PieceChecks::kUnitBytes, "the sums of a piece's buffers are those of its units");

struct Chunk {
  BufferPool::Buffer buffer;
  std::size_t bytes = 0;
  std::uint64_t file_offset = 0;
  bool is_last = false;
  std::uint32_t piece = 0;
  std::shared_ptr<Torrent> torrent;
  std::shared_ptr<Receipt> receipt;
  std::shared_ptr<DiskPace> disk;
};

/// On the pool.
Result<> write(const Chunk& chunk) {
  Receipt& receipt = *chunk.receipt;
  const std::string_view bytes(chunk.buffer.span().data(), chunk.bytes);
  receipt.sum = crc32_combine(receipt.sum, receipt.sums.emplace_back(crc32(bytes)), bytes.size());
  return chunk.disk->watch([&] { return file::write_at(chunk.torrent->fd(), bytes, chunk.file_offset); });
}

/// On the pool, after a piece's last buffer.
Result<> verify(const Chunk& last) {
  Receipt& receipt = *last.receipt;
  Torrent& torrent = *last.torrent;
  if (!receipt.proof) {
    receipt.is_good = receipt.sum == torrent.metainfo().piece_sums[last.piece];
  } else if (receipt.sums.size() == 1) {
    receipt.is_good = receipt.proof->matches({last.buffer.span().data(), last.bytes});
  } else {
    KR_TRY(receipt.is_good, receipt.proof->matches_file(torrent.fd()));
  }
  return {};
}

/// On the writer, so that a blocked disk holds only one thread per blob.
void finish(Chunk& chunk) {
  Receipt& receipt = *chunk.receipt;
  chunk.buffer = {};
  if (receipt.is_good && receipt.should_continue()) receipt.written = chunk.disk->watch([&] { return chunk.torrent->mark(chunk.piece); });
  if (const std::uint32_t left = --receipt.pending; left == 0 || (left == kJobsFew && receipt.is_held_up)) receipt.landed.notify();
}

/// False: the pool is full.
bool post_chunk(const std::shared_ptr<net::Strand>& writer, net::FilePool& pool, const std::shared_ptr<Chunk>& chunk) {
  ++chunk->receipt->pending;
  const bool is_taken = writer->post([chunk, writer, &pool] {
    Receipt& receipt = *chunk->receipt;
    if (receipt.should_continue()) receipt.written = write(*chunk);
    if (!chunk->is_last || !receipt.should_continue()) return finish(*chunk);
    const auto verify_elsewhere = [chunk, writer] {
      chunk->receipt->written = verify(*chunk);
      if (!writer->post([chunk] { finish(*chunk); })) finish(*chunk);
    };
    const bool is_long = receipt.proof && receipt.is_behind && chunk->torrent->metainfo().piece_length >= kWorthAThreadBytes;
    if (is_long && pool.post(verify_elsewhere)) return;
    receipt.written = verify(*chunk);
    finish(*chunk);
  });
  if (!is_taken) --chunk->receipt->pending;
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

}  // namespace

net::Task<void> Receiver::read_chunk(LinkPtr link, std::span<char> into) {
  while (!into.empty()) {
    KR_CO_TRY(const auto n, co_await link->wire->read_payload(into));
    into = into.subspan(n);
    const MonotonicTime time = now();
    link->session->swarm.payload_progress(time, link->id);
    link->session->moved_at.store(time, std::memory_order_relaxed);
  }
  co_return Result<>{};
}

net::Task<std::optional<Violation>> Receiver::receive(LinkPtr link, PiecePayload payload) {
  const SessionPtr session = link->session;
  const std::uint32_t piece = payload.piece;
  // Else the verdict on the first bytes would be taken for one on these.
  if (link->landing.contains(piece)) KR_CO_CHECK(co_await until_judged(link));
  const auto verdict = session->swarm.payload_begins(now(), link->id, piece);
  if (!verdict) co_return Violation{Breach::kUnasked, fmt::format("unrequested payload for piece {}", piece)};
  sessions().settle(session);
  const auto receipt = std::make_shared<Receipt>(*session, piece);
  receipt->is_wanted = *verdict == swarm::Payload::kTake;
  receipt->is_behind = std::ranges::any_of(session->links, [](const auto& entry) { return !entry.second->landing.empty(); });
  const std::uint64_t start = session->metainfo().piece_offset(piece);
  const ByteRange hinted = midstate_range(session->metainfo(), piece);
  if (receipt->is_wanted) session->midstates->decode(hinted.offset, hinted.length, payload.midstates);
  for (std::uint64_t offset = 0; offset < payload.length;) {
    const std::size_t bytes = static_cast<std::size_t>(std::min<std::uint64_t>(payload.length - offset, BufferPool::kBufferBytes));
    if (receipt->pending == kJobsMax) KR_CO_CHECK(co_await until_landed(receipt, kJobsFew));
    // Without a buffer, which other torrents may need.
    KR_CO_CHECK(co_await throttle(session.get(), bytes));
    KR_CO_TRY(auto buffer, co_await buffers_.acquire());
    const auto span = buffer.span().first(bytes);
    KR_CO_CHECK(co_await read_chunk(link, span));
    const auto chunk = std::make_shared<Chunk>(Chunk{std::move(buffer), bytes, start + offset, offset + bytes == payload.length, piece, session->torrent, receipt, disk_});
    for (;;) {
      receipt->is_wanted = receipt->is_wanted && !session->failed && session->swarm.may_write(link->id, piece);
      if (!receipt->is_wanted || post_chunk(session->writer, pool_, chunk)) break;
      KR_CO_CHECK(co_await net::sleep_for(2ms));
    }
    offset += bytes;
  }
  session->swarm.payload_ends(now(), link->id);
  KR_CO_CHECK(co_await until_judged(link, kLandingMax - 1));
  link->landing.insert(piece);
  scope_.spawn("p2p.land", land(link, payload, receipt));
  co_return std::optional<Violation>{};
}

net::Task<void> Receiver::until_judged(LinkPtr link, std::size_t landing_max) {
  while (link->landing.size() > landing_max && !link->closed) KR_CO_CHECK(co_await link->landed.wait(link->landed.version(), kDiskPatience));
  co_return Result<>{};
}

net::Task<void> Receiver::land(LinkPtr link, PiecePayload payload, std::shared_ptr<Receipt> receipt) {
  if (co_await until_landed(receipt, 0)) {
    judge(link, payload, *receipt);
  } else {
    links().close(link);
  }
  link->landing.erase(payload.piece);
  link->landed.notify();
  sessions().settle(link->session);
  co_return Result<>{};
}

void Receiver::judge(const LinkPtr& link, const PiecePayload& payload, const Receipt& receipt) {
  const SessionPtr session = link->session;
  const std::uint32_t piece = payload.piece;
  if (!receipt.written) return sessions().fail_session(session, receipt.written.error().within("writing a piece"));
  if (!receipt.is_wanted || session->failed || !session->swarm.may_write(link->id, piece)) {
    session->swarm.payload_dropped(now(), link->id, piece);
    ++totals_.discarded_pieces;
    counters_.discarded.add();
    return;
  }
  const PeerInfo& peer = link->peer;
  if (!receipt.is_good) {
    ++totals_.bad_pieces;
    integrity_failures("piece").add();
    counters_.bad_pieces.add();
    session->swarm.piece_bad(now(), link->id, piece);  // which closes it
    return links().breach(peer, {Breach::kBadPiece, fmt::format("checksum mismatch in piece {}", piece)});
  }
  count_received(*session, peer.origin, payload.length);
  link->bytes_from += payload.length;
  if (link->crosses_zones) counters_.across_zones.add(payload.length);
  if (!peer.origin) session->contributors.insert(peer.peer_id);
  session->has_unproven_pieces |= !peer.origin;
  session->torrent->checks()->arrived(piece, receipt.sums);
  session->swarm.piece_good(now(), link->id, piece);
  sessions().note_progress(*session);
}

net::Task<void> Receiver::store_piece(SessionPtr session, std::uint32_t piece, std::string_view content) {
  const auto receipt = std::make_shared<Receipt>(*session, piece);
  for (std::uint64_t offset = session->metainfo().piece_offset(piece); !content.empty();) {
    if (receipt->pending == kJobsMax) KR_CO_CHECK(co_await until_landed(receipt, kJobsFew));
    KR_CO_TRY(auto buffer, co_await buffers_.acquire());
    const std::size_t bytes = content.copy(buffer.span().data(), BufferPool::kBufferBytes);
    content.remove_prefix(bytes);
    const auto chunk = std::make_shared<Chunk>(Chunk{std::move(buffer), bytes, offset, content.empty(), piece, session->torrent, receipt, disk_});
    while (!session->failed && !post_chunk(session->writer, pool_, chunk)) KR_CO_CHECK(co_await net::sleep_for(2ms));
    offset += bytes;
  }
  KR_CO_CHECK(co_await until_landed(receipt, 0));
  if (!receipt->written) sessions().fail_session(session, receipt->written.error().within("writing a piece"));
  if (session->failed) co_return std::unexpected(*session->failed);
  if (!receipt->is_good) co_return fail(Code::kCorrupt, "a node returned corrupt data");
  session->torrent->checks()->arrived(piece, receipt->sums);
  session->moved_at.store(now(), std::memory_order_relaxed);
  co_return Result<>{};
}

void Receiver::count_received(Session& session, bool from_origin, std::uint64_t bytes) {
  (from_origin ? totals_.bytes_from_origins : totals_.bytes_from_peers) += bytes;
  (from_origin ? counters_.from_origins : counters_.from_peers).add(static_cast<double>(bytes));
  (from_origin ? session.bytes_from_origins : session.bytes_from_peers) += bytes;
}

net::Task<void> Receiver::throttle(Session* session, std::uint64_t bytes) {
  if (session != nullptr && session->ingress.limited()) KR_CO_CHECK(co_await pause(delay(session->ingress, bytes)));
  co_return co_await pause(delay(ingress_, bytes));
}

}  // namespace kraken::p2p
