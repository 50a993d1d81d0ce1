#include "src/p2p/node_fetcher.h"

#include "src/base/log.h"

namespace kraken::p2p {
namespace {

constexpr Duration kFetchSlotTimeout = std::chrono::minutes(1);
constexpr std::size_t kFailuresBeforeGivingUp = 3;  // leaves time to find an agent that still has the blob

/// Whether neither nodes nor peers deliver this piece. follow_tracker watches a growing blob.
bool lacks_source(const Session& session, std::uint32_t piece) {
  return !session.failure() && !session.info().growth && session.traffic.failed_fetches >= kFailuresBeforeGivingUp &&
         !session.swarm().have().test(piece) && !session.swarm().is_available(piece);
}

}  // namespace

net::Task<void> NodeFetcher::fall_back(SessionPtr session, std::uint32_t piece) {
  const auto fetched = co_await fetch_piece(session, piece);
  if (session->failure()) co_return Result<>{};
  if (!fetched) {
    if (fetched.error().code == Code::kCorrupt) ++session->traffic.failed_fetches;
    log::info("p2p.fallback_failed", "digest={} piece={} error={}", session->metainfo().digest, piece,
              fetched.error().to_string());
  }
  session->fetch_ended(piece, fetched.has_value());
  if (fetched || !lacks_source(*session, piece)) co_return Result<>{};
  // Nodes describe a lost blob, because agents may have it. Only a poll reports the loss.
  const Digest digest = session->metainfo().digest;
  const auto polled = co_await announcer_->describe(session->ns(), digest, {.known = HashQuery::kNone, .waits = true});
  if (polled || polled.error().code != Code::kNotFound || !lacks_source(*session, piece)) co_return Result<>{};
  log::warn("p2p.source_failed", "digest={} error={}", digest, polled.error().to_string());
  Error error{Code::kUnavailable, fmt::format("no node, backend or peer has blob {}", digest)};
  co_return co_await sessions_.discard(session, std::move(error));
}

net::Task<void> NodeFetcher::fetch_piece(SessionPtr session, std::uint32_t piece) {
  KR_CO_TRY(const auto permit, co_await fetches_.acquire(kFetchSlotTimeout));
  if (session->failure()) co_return Result<>{};
  const MetaInfo& metainfo = session->metainfo();
  const std::uint64_t bytes = metainfo.piece_bytes(piece);
  KR_CO_TRY(const std::string content, co_await ask_node(session, {metainfo.piece_offset(piece), bytes}));
  if (!session->is_hashed() && crc32(content) != metainfo.piece_sums[piece])
    co_return fail(Code::kCorrupt, "a node returned corrupt data");
  if (session->failure() || !session->steer().claim_fetched(piece)) co_return Result<>{};
  KR_CO_CHECK(co_await receiver_.store_piece(session, piece, content));
  receiver_.count_received(*session, true, bytes);
  context_.counters.fallback.add(static_cast<double>(bytes));
  co_return Result<>{};
}

net::Task<std::string> NodeFetcher::fetch_range(SessionPtr session, ByteRange range) {
  KR_CO_TRY(std::string content, co_await ask_node(session, range));
  if (session->is_discarded()) co_return std::unexpected(*session->failure());
  receiver_.count_received(*session, true, range.length);
  session->traffic.range_bytes += range.length;
  context_.counters.ranges.add(static_cast<double>(range.length));
  co_return content;
}

net::Task<std::string> NodeFetcher::ask_node(SessionPtr session, ByteRange range) {
  KR_CO_CHECK(co_await receiver_.throttle(session.get(), range.length));
  auto content = co_await peek(session, range, session->traffic.failed_fetches);
  if (!content) ++session->traffic.failed_fetches;
  co_return content;
}

net::Task<std::string> NodeFetcher::peek(SessionPtr session, ByteRange range, std::size_t attempt) {
  attempt += static_cast<std::uint8_t>(context_.options.peer_id.raw().back());  // spreads hosts over the nodes
  co_return co_await announcer_->part(session->ns(), session->metainfo().digest, range.offset, range.length, attempt);
}

net::Task<std::string> NodeFetcher::fetch_blob(std::string ns, Digest digest, std::uint64_t bytes_min,
                                               std::uint64_t bytes_max) {
  KR_CO_CHECK(co_await receiver_.throttle(nullptr, bytes_min));
  KR_CO_TRY(std::string content, co_await announcer_->blob(std::move(ns), digest, bytes_max));
  if (content.size() > bytes_min) KR_CO_CHECK(co_await receiver_.throttle(nullptr, content.size() - bytes_min));
  co_return content;
}

}  // namespace kraken::p2p
