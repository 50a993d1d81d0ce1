#pragma once
// What the tests of the scheduler share: a store in a temporary folder, a tracker in memory, a peer made of both.

#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "src/base/file.h"
#include "src/base/rng.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/p2p/scheduler.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::p2p::testing {

using namespace std::chrono_literals;

inline std::string random_blob(std::size_t bytes, std::uint64_t seed) {
  Rng rng(seed);
  std::string blob(bytes, '\0');
  for (auto& byte : blob) byte = static_cast<char>(rng.next());
  return blob;
}

inline std::vector<PieceHash> piece_hashes(std::string_view blob, std::size_t piece_length) {
  BlobHasher hasher(std::make_shared<Midstates>());
  std::vector<PieceHash> hashes;
  for (std::size_t at = 0; at < blob.size(); at += piece_length) {
    hasher.update(blob.substr(at, piece_length));
    hashes.push_back(hasher.bytes() < blob.size() ? hasher.state() : last_piece_hash(hasher.finish()));
  }
  return hashes;
}

inline bool can_hash_side_by_side() {
  Sha256Lanes lanes{};
  return sha256_lanes(lanes, std::string(64 * lanes.size(), 'x').data(), 64);
}

using kraken::test::TemporaryFolder;

class FileTorrent final : public Torrent {
 public:
  FileTorrent(MetaInfo metainfo, UniqueFd fd, Bitfield have, bool finished)
      : metainfo_(std::move(metainfo)),
        infohash_(metainfo_.infohash()),
        checks_(metainfo_),
        fd_(std::move(fd)),
        have_(std::move(have)),
        finished_(finished) {}
  const MetaInfo& metainfo() const override { return metainfo_; }
  const InfoHash& infohash() const override { return infohash_; }
  int fd() const override { return fd_.get(); }
  Bitfield have() const override { return have_; }
  blob::PieceChecks* checks() const override { return &checks_; }
  std::shared_ptr<Midstates> midstates() const override { return midstates_; }
  void damaged(std::uint32_t) override { ++damage; }
  bool finished() const override { return finished_; }
  Result<> mark(std::uint32_t, std::uint32_t count) override {
    marks += static_cast<int>(count);
    return {};
  }
  Result<> finish() override {
    finished_ = true;
    return {};
  }
  Result<> discard() override {
    discarded = true;
    return {};
  }

  std::atomic<int> damage{0};
  std::atomic<int> marks{0};
  std::atomic<bool> discarded{false};

 private:
  MetaInfo metainfo_;
  InfoHash infohash_;
  mutable blob::PieceChecks checks_;
  const std::shared_ptr<Midstates> midstates_ = std::make_shared<Midstates>();
  UniqueFd fd_;
  Bitfield have_;
  std::atomic<bool> finished_;
};

class FileStore final : public PieceStore {
 public:
  /// The whole of a blob. It is given as it is, right or wrong, as if it had just come; `from_disk`: compared before.
  std::shared_ptr<FileTorrent> put(const MetaInfo& metainfo, std::string_view bytes, bool from_disk = false) {
    auto torrent = put_part(metainfo, bytes, Bitfield(metainfo.piece_count(), true), true);
    for (std::uint32_t piece = 0; !from_disk && piece < metainfo.piece_count(); ++piece) {
      const auto content = bytes.substr(metainfo.piece_offset(piece), metainfo.piece_bytes(piece));
      std::vector<std::uint32_t> sums;
      for (std::size_t at = 0; at < content.size(); at += blob::PieceChecks::kUnitBytes) sums.push_back(crc32(content.substr(at, blob::PieceChecks::kUnitBytes)));
      torrent->checks()->arrived(piece, sums);
    }
    return torrent;
  }
  std::shared_ptr<FileTorrent> put_part(const MetaInfo& metainfo, std::string_view bytes, Bitfield have, bool finished) {
    auto fd = file::open(folder_.path() / metainfo.digest.hex(), O_RDWR | O_CREAT | O_TRUNC);
    if (!fd || !file::write_at(fd->get(), bytes, 0)) std::abort();
    auto torrent = std::make_shared<FileTorrent>(metainfo, *std::move(fd), std::move(have), finished);
    std::scoped_lock lock(mutex_);
    torrents_[metainfo.digest] = torrent;
    return torrent;
  }
  void remove(const Digest& digest) {
    std::scoped_lock lock(mutex_);
    torrents_.erase(digest);
  }
  std::string read(const Digest& digest) { return file::read_all(folder_.path() / digest.hex(), 1u << 30).value_or("unreadable"); }

  net::Task<std::shared_ptr<Torrent>> find(Digest digest, std::string) override {
    std::scoped_lock lock(mutex_);
    const auto found = torrents_.find(digest);
    if (found == torrents_.end() || found->second->discarded) co_return fail(Code::kNotFound, "no {}", digest.str());
    co_return std::static_pointer_cast<Torrent>(found->second);
  }
  net::Task<std::shared_ptr<Torrent>> create(const TorrentInfo& info, Medium) override {
    const MetaInfo& metainfo = info.metainfo;
    const Bitfield none(metainfo.piece_count());
    co_return std::static_pointer_cast<Torrent>(put_part(metainfo, "", none, false));
  }

 private:
  TemporaryFolder folder_;
  std::mutex mutex_;
  std::map<Digest, std::shared_ptr<FileTorrent>> torrents_;
};

/// Hands out everybody who was added or has announced, and a capability where a test says which.
class MemoryTracker final : public Announcer {
 public:
  net::Task<std::string> part(std::string, Digest, std::uint64_t, std::uint64_t, std::size_t) override {
    co_return fail(Code::kUnavailable, "these tests have no HTTP fallback");
  }
  void add(const InfoHash& infohash, PeerInfo peer) {
    std::scoped_lock lock(mutex_);
    peers_[infohash][peer.peer_id] = std::move(peer);
  }
  /// Without hashes it is like Uber Kraken's tracker.
  void know(const MetaInfo& metainfo, std::vector<PieceHash> hashes = {}) {
    std::scoped_lock lock(mutex_);
    metainfos_[metainfo.digest] = {.metainfo = metainfo, .hashes = std::move(hashes)};
  }
  net::Task<AnnounceReply> announce(InfoHash infohash, Digest digest, PeerInfo self, Claim claim) override {
    std::scoped_lock lock(mutex_);
    AnnounceReply reply{.peers = {}, .interval = 1s};
    if (grant && claim.wants_capability) reply.capability = grant(self, digest);
    peers_[infohash][self.peer_id] = self;
    for (const auto& [id, peer] : peers_[infohash])
      if (id != self.peer_id) reply.peers.push_back(peer);
    co_return reply;
  }
  net::Task<TorrentInfo> describe(std::string, Digest digest, HashQuery) override {
    std::scoped_lock lock(mutex_);
    const auto found = metainfos_.find(digest);
    if (found == metainfos_.end()) co_return fail(Code::kNotFound, "no metainfo of {}", digest.str());
    co_return found->second;
  }

  std::function<std::string(const PeerInfo& self, const Digest& digest)> grant;  // set before the first announce

 private:
  std::mutex mutex_;
  std::map<InfoHash, std::map<PeerId, PeerInfo>> peers_;
  std::map<Digest, TorrentInfo> metainfos_;
};

struct Peer {
  explicit Peer(MemoryTracker* tracker, SchedulerOptions options = {}) : announcer(tracker) {
    options.peer_id = random_peer_id();
    options.origin = tracker == nullptr;
    options.loops = &loops;
    id = options.peer_id;
    scheduler = std::make_unique<Scheduler>(loop, pool, options, store, tracker);
    if (!scheduler->start()) std::abort();
  }
  ~Peer() { stop(); }
  void stop() { scheduler->stop(); }
  PeerInfo info(bool complete) const { return {id, "127.0.0.1", scheduler->port(), is_origin, complete}; }
  Result<std::shared_ptr<Download>> download(const Digest& digest) {
    KR_TRY(auto info, net::block_on(loop.executor(), announcer->describe("test/ns", digest, {})));
    return net::block_on(loop.executor(), scheduler->download("test/ns", std::move(info)));
  }
  Result<> wait(const std::shared_ptr<Download>& handle, Duration timeout = 60s) {
    return net::block_on(loop.executor(), handle->wait_complete(timeout));
  }
  SchedulerStats stats() { return net::block_on(loop.executor(), scheduler->stats()).value_or(SchedulerStats{}); }

  MemoryTracker* announcer;
  net::Loops loops{3, "p2p"};
  net::Loop& loop = loops.at(0);
  net::FilePool pool{2, 256};
  FileStore store;
  PeerId id;
  bool is_origin = false;
  std::unique_ptr<Scheduler> scheduler;
};

/// Waits for a condition, with a deadline far beyond what it takes.
template <class Condition>
bool eventually(Condition condition, Duration limit = 30s) {
  const auto end = std::chrono::steady_clock::now() + limit;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > end) return false;
    std::this_thread::sleep_for(2ms);
  }
  return true;
}

}  // namespace kraken::p2p::testing
