#include "src/p2p/verifier.h"

#include <algorithm>
#include <vector>

#include "src/base/log.h"
#include "src/net/parallel.h"
#include "src/p2p/piece_proof.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t kWorthAJobBytes = 4 << 20;  // but for the end of a blob
constexpr std::uint64_t kStepBytes = 8 << 20;       // then a job that waits for a thread gets this one
constexpr std::uint64_t kJobBytesMax = 32 << 20;    // then a failed download or a backlog is noticed

/// Reads [offset, offset + length) back into the hasher. What has left the page cache is compared as it comes back:
/// readers may be sent it from there. kCorrupt if the disk gives other bytes than came.
Result<> hash_range(BlobHasher& hasher, Torrent& torrent, std::uint64_t offset, std::uint64_t length) {
  const std::uint64_t piece_length = torrent.metainfo().piece_length;
  if (!torrent.checks()->ready(torrent.fd(), offset, length))
    for (std::uint64_t piece = offset / piece_length; piece <= (offset + length - 1) / piece_length; ++piece)
      KR_CHECK(torrent.checks()->check(torrent.fd(), static_cast<std::uint32_t>(piece)));
  return blob::hash_file(hasher, torrent.fd(), offset + length);
}

/// Of a file that came out wrong: kCorrupt if a piece no longer matches its sum, which it did when it came.
Result<> find_damage(Torrent& torrent) {
  for (std::uint32_t piece = 0; piece < torrent.metainfo().piece_count(); ++piece)
    KR_CHECK(torrent.checks()->check(torrent.fd(), piece));
  return {};
}

/// What has arrived, in whole spans until the blob is complete: midstates do not speed up a part of a span.
std::uint64_t hashable_bytes(const Session& session) {
  const std::uint64_t arrived = session.prefix_bytes();
  return arrived == session.metainfo().length ? arrived : arrived - arrived % Midstates::kSpanBytes;
}

/// On the pool: up to `end`, also what arrives meanwhile. Hashing is the slowest part of a download, and must not stand
/// still until the loop has time to ask for more.
Result<> hash_on(BlobHasher& hasher, Session& session, std::uint64_t end, const net::FilePool& pool) {
  while (const std::uint64_t bytes = std::min(std::min(hashable_bytes(session), end) - hasher.bytes(), kStepBytes)) {
    KR_CHECK(hash_range(hasher, *session.torrent(), hasher.bytes(), bytes));
    session.note_movement();
    if (pool.queued() > 0) break;
  }
  return {};
}

/// Hashes some of what has arrived. If that is several steps ahead, up to `threads` steps run at once.
net::Task<void> hash_some(BlobHasher& hasher, Session& session, net::FilePool& pool, std::size_t threads) {
  std::vector<std::unique_ptr<BlobHasher>> forks;
  std::uint64_t at = hasher.bytes() + kStepBytes;
  for (; forks.size() + 1 < threads && at + kStepBytes <= session.prefix_bytes(); at += kStepBytes) {
    auto fork = hasher.fork(at);
    if (!fork) break;
    forks.push_back(std::move(fork));
  }
  std::vector<net::Task<void>> jobs;
  const auto add_job = [&](BlobHasher* part, std::uint64_t end) {
    jobs.push_back(pool.run([part, end, &session, &pool] { return hash_on(*part, session, end, pool); }));
  };
  add_job(&hasher, forks.empty() ? hasher.bytes() + kJobBytesMax : forks.front()->bytes());
  for (const auto& fork : forks) add_job(fork.get(), fork->bytes() + kStepBytes);
  const auto results = co_await net::parallel(std::move(jobs), threads);
  for (const auto& result : results) KR_CO_CHECK(result);
  for (const auto& fork : forks)
    if (!hasher.join(*fork)) break;
  co_return Result<>{};
}

}  // namespace

net::Task<void> Verifier::hash_loop(SessionPtr session) {
  const MetaInfo& metainfo = session->metainfo();
  const std::shared_ptr<Torrent> torrent = session->torrent();
  BlobHasher hasher(session->midstates());
  while (hasher.bytes() < metainfo.length) {
    if (session->failure()) co_return Result<>{};
    if (session->prefix_bytes() < std::min(hasher.bytes() + kWorthAJobBytes, metainfo.length)) {
      const auto waited = co_await session->wait_for_change(1h);
      if (!waited && waited.error().code == Code::kCancelled) co_return Result<>{};
      continue;
    }
    const auto done = co_await hash_some(hasher, *session, context_.pool, context_.loop_count());
    if (done) continue;
    if (done.error().code == Code::kOverloaded) {
      KR_CO_CHECK(co_await net::sleep_for(2ms));
    } else {
      session->fail(done.error());
    }
  }
  // Every byte was hashed, so every piece is here.
  if (hasher.finish() == metainfo.digest) co_return co_await finish(session);
  const auto intact = co_await run_patiently(context_.pool, [torrent] { return find_damage(*torrent); });
  if (session->failure()) co_return Result<>{};
  if (!intact) {
    // This host's disk did it, and no sender is to blame.
    log::error("p2p.damaged", "digest={} error={}", metainfo.digest, intact.error().to_string());
    session->fail(intact.error());
    co_return Result<>{};
  }
  log::warn("p2p.digest_mismatch", "digest={} senders={}", metainfo.digest, session->verification.contributors.size());
  suspects_.add(metainfo.digest, session->verification.contributors);
  co_return co_await sessions_.discard(
      session, {Code::kDigestMismatch,
                fmt::format("digest mismatch in downloaded blob {}; the download was discarded", metainfo.digest)});
}

net::Task<void> Verifier::check_loop(SessionPtr session) {
  const std::size_t threads = context_.loop_count();
  const Bitfield& unchecked = session->verification.unchecked;
  while (!session->failure() && !session->swarm().has_all()) {
    std::vector<net::Task<bool>> checks;
    for (std::uint32_t piece = unchecked.first_set(0);
         piece < session->info().hashes_end() && checks.size() < 2 * threads; piece = unchecked.first_set(piece + 1)) {
      checks.push_back(
          run_patiently(context_.pool,
                        [torrent = session->torrent(), piece,
                         proof = std::make_shared<PieceProof>(*session, PieceRun{piece, 1})]() -> Result<bool> {
                          KR_CHECK(torrent->checks()->compare(torrent->fd(), piece));
                          return proof->matches_file();
                        }));
    }
    if (checks.empty()) {
      const auto waited = co_await session->wait_for_change(1h);
      if (!waited && waited.error().code == Code::kCancelled) co_return Result<>{};
      continue;
    }
    const auto results = co_await net::parallel(std::move(checks), threads);
    for (const auto& is_good : results) session->piece_checked(is_good.value_or(false));
    planner_.plan(session);
  }
  co_return co_await finish(session);
}

net::Task<void> Verifier::finish(SessionPtr session) {
  if (session->failure()) co_return Result<>{};
  const auto finished =
      co_await run_patiently(context_.pool, [torrent = session->torrent()] { return torrent->finish(); });
  if (session->failure()) co_return Result<>{};
  if (!finished) {
    session->fail(finished.error());
    co_return Result<>{};
  }
  suspects_.forget(session->name());
  context_.counters.downloads_done.add();
  session->verified();
  co_return Result<>{};
}

}  // namespace kraken::p2p
