// The last resort of a stalled download: single pieces from a node, over HTTP.

#include "src/base/log.h"
#include "src/p2p/scheduler_impl.h"

namespace kraken::p2p {
namespace {

constexpr Duration kFetchSlotTimeout = std::chrono::minutes(1);

}  // namespace

net::Task<void> Scheduler::Impl::fall_back(SessionPtr session, std::uint32_t piece) {
  const auto fetched = co_await fetch_piece(session, piece);
  if (session->failed) co_return Result<>{};
  if (!fetched) {
    ++session->failed_fetches;
    log::info("p2p.fallback_failed", "digest={} piece={} error={}", session->metainfo().digest.str(), piece,
              fetched.error().to_string());
  }
  session->swarm.fetch_ended(now(), piece, fetched.has_value());
  if (fetched) note_progress(*session);
  settle(session);
  co_return Result<>{};
}

net::Task<void> Scheduler::Impl::fetch_piece(SessionPtr session, std::uint32_t piece) {
  KR_CO_TRY(const auto permit, co_await fetches.acquire(kFetchSlotTimeout));
  if (session->failed) co_return Result<>{};
  const MetaInfo& metainfo = session->metainfo();
  const std::uint64_t bytes = metainfo.piece_bytes(piece);
  for (TokenBucket* bucket : {&session->ingress, &ingress}) KR_CO_CHECK(co_await pause(delay(*bucket, bytes)));
  // Hosts spread over the nodes, and move on to the next after a failure.
  const std::size_t attempt = static_cast<std::uint8_t>(options.peer_id.raw().back()) + session->failed_fetches;
  KR_CO_TRY(const std::string content,
            co_await announcer->part(session->ns, metainfo.digest, metainfo.piece_offset(piece), bytes, attempt));
  if (crc32(content) != metainfo.piece_sums[piece]) co_return fail(Code::kCorrupt, "a node returned corrupt data");
  if (session->failed || !session->swarm.claim_fetched(piece)) co_return Result<>{};
  KR_CO_CHECK(co_await store_piece(session, piece, content));
  count_received(*session, true, bytes);
  counters.fallback.add(static_cast<double>(bytes));
  co_return Result<>{};
}

}  // namespace kraken::p2p
