// A reader's view of a session: which bytes it may have, and where its ranges should come from.

#include "src/p2p/reader.h"

#include <algorithm>
#include <boost/asio/post.hpp>

#include "src/net/deadline.h"

namespace kraken::p2p {
namespace {

constexpr std::size_t kCrowd = 3;  // with so many other downloaders, sharing a range is worth its pieces,
constexpr std::uint64_t kCrowdPieceMax = 1 << 20;  // up to this length
constexpr std::uint64_t kRangeBytesMax = 4 << 20;
constexpr std::uint64_t kRunBytesMin = 512 << 10;
constexpr std::uint64_t kReadAheadMax = 256 << 20;
constexpr Duration kFirstAnnounceWait = std::chrono::milliseconds(200);

/// Whether its pieces may be served before the whole blob is verified. CRC-32 does not stop a peer from forging one.
bool has_trusted_pieces(const Session& session) {
  return session.is_hashed() || !session.verification.has_unproven_pieces;
}

std::uint64_t readable_bytes(const Session& session, const Demand& demand, std::uint64_t offset) {
  const MetaInfo& metainfo = session.metainfo();
  if (session.swarm().is_verified()) return metainfo.length - offset;
  const Bitfield& have = session.swarm().have();
  const std::uint32_t first = metainfo.piece_at(offset);
  std::uint32_t end = first;
  if (session.torrent()->erases_pieces()) {
    end += have.test(first) ? 1 : 0;  // so that the window moves with every piece
  } else if (session.is_window()) {
    end = have.first_missing(first);
  } else if (!demand.ranges || has_trusted_pieces(session)) {
    end = have.first_missing(std::max(first, session.prefix()));
    // Nobody may get all of a wrong blob. A complete one is also in the cache before its response ends.
    if (!demand.ranges && (!session.is_hashed() || have.all())) end = std::min(end, have.size() - 1);
  }
  return end > first ? std::min(metainfo.piece_offset(end), metainfo.length) - offset : 0;
}

/// Those of the ranges whose pieces cannot be had yet, or would cost much more than the ranges themselves.
std::vector<ByteRange> better_from_nodes(const Session& session, const std::vector<ByteRange>& ranges) {
  if (session.swarm().is_verified()) return {};
  const MetaInfo& metainfo = session.metainfo();
  if (!session.is_hashed()) return ranges;
  std::vector<ByteRange> incomplete;
  Bitfield missing(metainfo.piece_count());
  std::uint64_t asked = 0;
  bool is_ahead = false;
  for (const ByteRange& range : ranges) {
    const std::uint32_t first = session.swarm().have().first_missing(metainfo.piece_at(range.offset));
    const std::uint32_t last = metainfo.piece_at(range.end() - 1);
    if (first > last) continue;
    incomplete.push_back(range);
    missing.set_range(first, last + 1);
    asked += range.length;
    is_ahead |= session.info().growth && (last >= session.info().hashes_end() || !session.swarm().is_available(last));
  }
  const bool is_shared = session.swarm().downloaders() >= kCrowd && metainfo.piece_length <= kCrowdPieceMax;
  const bool is_wasteful = missing.count() * metainfo.piece_length > asked + asked / 2;
  // Some clients read a whole blob as ranges.
  const bool is_bulk = session.traffic.range_bytes + asked > std::max(metainfo.length / 4, kCrowdPieceMax) ||
                       asked > incomplete.size() * kRangeBytesMax;
  if (is_bulk || (!is_ahead && (is_shared || !is_wasteful))) incomplete.clear();
  return incomplete;
}

/// Whether the ranges belong to a long run that the swarm can deliver in order. A run that keeps growing is read ahead.
bool continues_run(Session& session, const std::vector<ByteRange>& ranges) {
  if (ranges.size() != 1 || !session.is_hashed()) return false;
  const MetaInfo& metainfo = session.metainfo();
  const ByteRange run = session.readers.runs.add(ranges.front());
  if (run.length < std::max(kRunBytesMin, metainfo.piece_length) ||
      metainfo.piece_at(run.offset) > session.info().hashes_end())
    return false;
  if (run.length >= 3 * ranges.front().length)
    session.readers.read_ahead = {
        run.offset, std::min(run.length + std::min(run.length, kReadAheadMax), metainfo.length - run.offset)};
  return true;
}

class Handle final : public Download {
 public:
  Handle(net::Executor loop, Planner& planner, NodeFetcher& fetcher, SessionPtr session)
      : executor_(std::move(loop)),
        planner_(planner),
        fetcher_(fetcher),
        session_(std::move(session)),
        reader_(session_->readers.next_id++) {
    session_->readers.demands[reader_] = {};
    session_->note_use();
  }
  ~Handle() override {
    boost::asio::post(executor_, [session = std::move(session_), reader = reader_] { session->reader_left(reader); });
  }
  Handle(const Handle&) = delete;
  Handle& operator=(const Handle&) = delete;

  const MetaInfo& metainfo() const override { return session_->metainfo(); }
  int fd() const override { return session_->torrent()->fd(); }
  blob::PieceChecks& checks() const override { return *session_->torrent()->checks(); }
  bool complete() const override { return session_->torrent()->finished(); }
  bool is_window() const override { return session_->is_window(); }
  bool is_hashed() const override { return session_->is_hashed(); }
  MonotonicTime moved_at() const override { return session_->moved_at(); }
  std::uint64_t bytes_at_source() const override { return session_->bytes_at_source(); }
  bool has_peers() const override { return session_->has_links(); }

  net::Task<std::vector<ByteRange>> want(std::vector<ByteRange> ranges, bool may_use_nodes) override {
    return net::on(executor_, want_here(std::move(ranges), may_use_nodes));
  }
  net::Task<std::string> read_from_node(ByteRange range) override {
    return net::on(executor_, fetcher_.fetch_range(session_, range));
  }
  net::Task<std::string> peek(ByteRange range, std::size_t attempt) override {
    return net::on(executor_, fetcher_.peek(session_, range, attempt));
  }
  net::Task<std::uint64_t> readable(std::uint64_t offset, Duration timeout) override {
    return net::on(executor_, readable_here(offset, timeout));
  }
  net::Task<void> wait_complete(Duration timeout) override { return net::on(executor_, wait_here(timeout)); }
  net::Task<void> wait_trusted(Duration timeout) override { return net::on(executor_, wait_trusted_here(timeout)); }
  net::Task<void> cancel() override { return net::on(executor_, cancel_here()); }

 private:
  Demand& demand() { return session_->readers.demands[reader_]; }

  net::Task<void> until(std::function<bool()> condition, Duration timeout) {
    const MonotonicTime deadline = now() + timeout;
    for (;;) {
      if (session_->failure() && (session_->is_discarded() || !condition()))
        co_return std::unexpected(*session_->failure());
      if (condition()) co_return Result<>{};
      const Duration left = deadline - now();
      if (left <= Duration::zero())
        co_return fail(Code::kDeadlineExceeded, "timed out downloading {}", metainfo().digest);
      const auto waited = co_await session_->wait_for_change(left);
      if (!waited && waited.error().code == Code::kCancelled) co_return waited;
    }
  }

  net::Task<std::vector<ByteRange>> want_here(std::vector<ByteRange> ranges, bool may_use_nodes) {
    demand() = {.ranges = Bitfield(metainfo().piece_count())};
    planner_.note_demand(session_, Interest::kRanges);
    std::vector<ByteRange> from_nodes;
    if (!continues_run(*session_, ranges) && may_use_nodes) {
      // The first response of the tracker tells whether a fleet reads this blob.
      const auto waited = co_await until(
          [this] { return session_->announces.has_announced || session_->swarm().has_all(); }, kFirstAnnounceWait);
      if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(waited.error());
      // Parallel requests arrive in any order.
      if (!continues_run(*session_, ranges)) from_nodes = better_from_nodes(*session_, ranges);
    }
    for (const ByteRange& range : ranges)
      if (!std::ranges::binary_search(from_nodes, range.offset, {}, &ByteRange::offset))
        demand().ranges->set_range(metainfo().piece_at(range.offset), metainfo().piece_at(range.end() - 1) + 1);
    planner_.plan(session_);
    co_return from_nodes;
  }

  net::Task<std::uint64_t> readable_here(std::uint64_t offset, Duration timeout) {
    if (offset >= metainfo().length) co_return std::uint64_t{0};
    const std::uint32_t piece = metainfo().piece_at(offset);
    const auto before = std::exchange(demand().position, piece);
    session_->steer().reader_at(now(), reader_, piece);
    if (const auto& ranges = demand().ranges) {
      session_->steer().reader_wants(reader_, piece, ranges->first_missing(piece + 1));
    } else if (!before) {
      planner_.note_demand(session_, Interest::kWhole);
    }
    if (session_->is_window() && before != piece) planner_.plan(session_);
    std::uint64_t bytes = 0;
    KR_CO_CHECK(co_await until([&] { return (bytes = readable_bytes(*session_, demand(), offset)) > 0; }, timeout));
    co_return bytes;
  }

  net::Task<void> wait_here(Duration timeout) {
    planner_.note_demand(session_, Interest::kWhole);
    co_return co_await until([this] { return session_->swarm().is_verified(); }, timeout);
  }

  net::Task<void> wait_trusted_here(Duration timeout) {
    if (session_->trusts_only_nodes()) co_return Result<>();
    if (!session_->is_hashed()) co_return co_await wait_here(timeout);
    if (session_->info().growth && !session_->is_window()) {
      session_->steer().reader_at(now(), reader_, 0);  // so that the front is here when it may be served
      planner_.note_demand(session_, Interest::kWhole);
    }
    // The hashes form a chain, so the last one proves the pieces that arrived before it.
    co_return co_await until([this] { return !session_->info().growth || session_->swarm().is_verified(); }, timeout);
  }

  net::Task<void> cancel_here() {
    session_->fail({Code::kCancelled, "the download was cancelled"});
    const auto written = std::make_shared<net::Latch>(1);
    // A strand refuses a job only while it has no other.
    if (!session_->writer() || !session_->writer()->post([written] { written->count_down(); })) co_return Result<>();
    co_return co_await written->wait(std::chrono::minutes(1));
  }

  net::Executor executor_;
  Planner& planner_;
  NodeFetcher& fetcher_;
  SessionPtr session_;
  std::uint32_t reader_;
};

}  // namespace

std::shared_ptr<Download> add_reader(net::Executor loop, Planner& planner, NodeFetcher& fetcher, SessionPtr session) {
  return std::make_shared<Handle>(std::move(loop), planner, fetcher, std::move(session));
}

}  // namespace kraken::p2p
