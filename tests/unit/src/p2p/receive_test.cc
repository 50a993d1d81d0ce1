// What a download does with midstates, between real schedulers.

#include <gtest/gtest.h>

#include "src/base/metrics.h"
#include "src/p2p/buffers.h"
#include "src/p2p/window.h"
#include "tests/unit/src/p2p/test_peers.h"

namespace kraken::p2p::testing {
namespace {

double spans_hashed_side_by_side() {
  return metrics::counter("kr_sha256_spans_total", "", {{"midstates", "right"}}).value();
}

struct Seeded {
  Seeded(std::size_t bytes, std::uint64_t piece_length)
      : content(random_blob(bytes, 7)), metainfo(make_metainfo(content, piece_length)) {
    BlobHasher(origin.store.put(metainfo, content)->midstates()).update(content);
    origin.is_origin = true;
    tracker.know(metainfo, piece_hashes(content, piece_length));
    tracker.add(metainfo.infohash(), origin.info(true));
  }

  const std::string content;
  const MetaInfo metainfo;
  MemoryTracker tracker;
  Peer origin{nullptr};
  Peer agent{&tracker};
};

TEST(Midstates, ThoseOfAPieceThatFillsSeveralFramesArrive) {
  Seeded blob(33 << 20, 32 << 20);
  const double before = spans_hashed_side_by_side();
  ASSERT_TRUE(blob.agent.wait(blob.agent.download(blob.metainfo.digest).value(), 5min));
  EXPECT_TRUE(blob.agent.store.read(blob.metainfo.digest) == blob.content);
  EXPECT_EQ(spans_hashed_side_by_side() - before, can_hash_side_by_side() ? 66 : 0);
}

TEST(Midstates, ADownloadStoresThemAll) {
  Seeded blob((3 << 20) + 100, 64 << 10);
  const TemporaryFolder folder;
  const auto log = std::make_shared<blob::MidstateLog>(folder.path() / "log");
  const UniqueFd fd = file::open(folder.path() / "blob", O_RDWR | O_CREAT).value();
  const TorrentInfo info{.metainfo = blob.metainfo, .hashes = piece_hashes(blob.content, 64 << 10)};
  const net::Executor loop = blob.agent.loop.executor();
  const auto download = net::block_on(
      loop, blob.agent.scheduler->download_into("ns", info, window_over(info, fd.get(), log, nullptr).value()));
  for (std::uint64_t at = 0; at < blob.content.size();)
    at += net::block_on(loop, (*download)->readable(at, 60s)).value();
  EXPECT_EQ(log->hashes(blob.metainfo, 0, blob.metainfo.piece_count()).value(), info.hashes);
  Midstates stored;
  log->load(stored, 0, 3 << 20);
  const auto computed = std::make_shared<Midstates>();
  BlobHasher(computed).update(blob.content);
  EXPECT_TRUE(stored.encode(0, 3 << 20) == computed->encode(0, 3 << 20));
}

TEST(BufferPool, FollowsTheLoopsAndTheMemory) {
  EXPECT_EQ(BufferPool::count_for(2, 16ULL << 30), 48U);
  EXPECT_EQ(BufferPool::count_for(64, 16ULL << 30), 512U);
  EXPECT_EQ(BufferPool::count_for(64, 256 << 20), 32U);
}

}  // namespace
}  // namespace kraken::p2p::testing
