#include "src/node/blobs/upkeep/disk.h"

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/node/blobs/receiving/large_buffers.h"

namespace kraken::blobs {
namespace {

constexpr Duration kAsk = std::chrono::seconds(1);
constexpr Duration kBorrowFor = std::chrono::minutes(5);
constexpr std::uint64_t kBodyStepBytes = 8 << 20;  // read between two checks of the free space
// A seeder closes an evicted blob's file within three seconds of its last piece.
constexpr Duration kFreeingTime = std::chrono::seconds(5);
constexpr Duration kFreeingPoll = std::chrono::milliseconds(100);
// A caller's own reclaims that evict nothing, and those that take too long.
constexpr int kFutileReclaimsMax = 3;
// How often other uploads may take the space that was freed for one, or run their reclaim instead of its own.
constexpr int kLostRacesMax = 64;

}  // namespace

void Disk::set_reclaimer(Reclaimer reclaimer) {
  reclaimer_ = std::move(reclaimer);
  can_reclaim_ = true;
}

void Disk::note_push(MonotonicTime began) {
  if (!is_short_ && !evicts_) push_load_ += (system_clock().monotonic() - began).count();
}

std::string Disk::failure() const {
  const std::scoped_lock lock(mutex_);
  return failure_;
}

net::Task<void> Disk::probe() {
  const auto written = co_await file_pool_.run([this] { return store_.check_writable(); });
  if (!written && written.error().code != Code::kIo) co_return written;
  const std::scoped_lock lock(mutex_);
  if (!written && failure_.empty()) log::error("blobs.disk_failed", "error=\"{}\"", written.error().detail);
  failure_ = written ? "" : written.error().detail;
  if (written) co_return written;
  co_return fail(Code::kDiskFull, "the blob disk of {} has failed: {}", options_.self, failure_);
}

net::Task<void> Disk::take_room(std::uint64_t bytes, blob::Reserve reserve, Allocate allocate) {
  if (!failure().empty()) KR_CO_CHECK(co_await probe());
  if (reserve == blob::Reserve::kUsed) co_return Result<>();
  auto room = co_await evict_for(bytes, blob::Reserve::kKept, allocate);
  if (!room && room.error().code == Code::kIo) KR_CO_CHECK(co_await probe());
  if (room || room.error().code != Code::kDiskFull || reserve == blob::Reserve::kKept) co_return room;
  co_return co_await borrow_room(bytes, std::move(allocate));
}

net::Task<void> Disk::borrow_room(std::uint64_t bytes, Allocate allocate) {
  borrowed_until_ = system_clock().monotonic() + kBorrowFor;
  auto room = co_await evict_for(bytes, blob::Reserve::kHalf, allocate);
  const MonotonicTime deadline = freeing_until_;
  while (!room && room.error().code == Code::kDiskFull && system_clock().monotonic() < deadline) {
    KR_CO_CHECK(co_await net::sleep_for(kFreeingPoll));
    room = co_await evict_for(bytes, blob::Reserve::kHalf, allocate);
  }
  co_return room;
}

net::Task<void> Disk::evict_for(std::uint64_t bytes, blob::Reserve reserve, Allocate allocate) {
  // Otherwise a blob in the reserve would go while hosts pull it, and gain pushes nothing.
  const bool evicts_cached = reserve == blob::Reserve::kHalf || system_clock().monotonic() >= borrowed_until_.load();
  for (int futile = 0, lost = 0;;) {
    const std::uint64_t seen = evictions_;
    auto room = co_await file_pool_.run([=, this]() -> Result<> {
      KR_CHECK(store_.check_space(bytes, reserve));
      return allocate ? allocate() : Result<>();
    });
    if (room || room.error().code != Code::kDiskFull || !can_reclaim_) co_return room;
    if (futile == kFutileReclaimsMax || lost == kLostRacesMax) co_return room;
    // Another caller's reclaim may be barred from cached blobs, so it does not prove a full disk.
    const auto is_own = std::make_shared<std::atomic<bool>>(false);
    Runs::Work work = [=, this](const std::shared_ptr<Run>&) {
      *is_own = true;
      return reclaim(bytes, reserve, {.cached = evicts_cached, .small = true});
    };
    const auto reclaimed = co_await runs_.join(scope(), "eviction", std::move(work), options_.fetch_wait);
    if (!reclaimed && reclaimed.error().code == Code::kCancelled) co_return reclaimed;
    ++(evictions_ == seen && (*is_own || !reclaimed) ? futile : lost);
  }
}

net::Task<void> Disk::reclaim(std::uint64_t bytes, blob::Reserve reserve, Evictable what) {
  KR_CO_TRY(const bool has_evicted, co_await reclaimer_(bytes, reserve, what));
  if (!has_evicted) co_return Result<>();
  freeing_until_ = system_clock().monotonic() + kFreeingTime;
  ++evictions_;
  co_return Result<>();
}

net::Task<std::shared_ptr<blob::Upload>> Disk::create_upload(std::string name, std::uint64_t bytes,
                                                             blob::Reserve reserve) {
  const auto upload = std::make_shared<std::unique_ptr<blob::Upload>>();
  const Allocate allocate = [=, this]() -> Result<> {
    KR_TRY(*upload, store_.create_upload(name, bytes, reserve));
    return {};
  };
  if (const auto made = co_await file_pool_.run(allocate); !made) {
    KR_CO_CHECK(co_await probe());
    if (made.error().code != Code::kDiskFull || reserve == blob::Reserve::kUsed)
      co_return std::unexpected(made.error());
    KR_CO_CHECK(co_await take_room(bytes, reserve, allocate));
  }
  co_return shared(std::move(*upload));
}

http::BodyReader Disk::making_room(http::BodyReader body, blob::Reserve reserve) {
  if (!can_reclaim_ || reserve == blob::Reserve::kUsed) return body;
  return [this, reserve, body = std::move(body), progress = std::make_shared<BodyProgress>()](std::span<char> into) {
    return read_with_room(body, reserve, progress, into);
  };
}

net::Task<std::size_t> Disk::read_with_room(http::BodyReader body, blob::Reserve reserve,
                                            std::shared_ptr<BodyProgress> progress, std::span<char> into) {
  if (progress->read + into.size() > progress->checked) {
    // What was read may still be in buffers, and the file is allocated ahead of its writes. If there is no room, the
    // write reports it.
    const auto buffered = std::min<std::uint64_t>(progress->read, LargeBuffers::kPerBodyMax * LargeBuffers::kBytes);
    const std::uint64_t bytes = buffered + kBodyStepBytes + blob::Options().window_bytes;
    auto room = co_await evict_for(bytes, blob::Reserve::kKept);
    if (!room && room.error().code == Code::kDiskFull && reserve == blob::Reserve::kHalf)
      room = co_await evict_for(bytes, reserve);
    if (!room && room.error().code == Code::kCancelled) co_return std::unexpected(room.error());
    progress->checked = progress->read + kBodyStepBytes;
  }
  KR_CO_TRY(const std::size_t got, co_await body(into));
  progress->read += got;
  co_return got;
}

net::Task<bool> Disk::has_room_here() {
  auto room = co_await make_room(0);
  if (!room && room.error().code != Code::kDiskFull) co_return std::unexpected(std::move(room).error());
  co_return room.has_value();
}

net::Task<std::string> Disk::room_elsewhere() {
  std::string others;
  for (const ring::Member& member : ring_.get()->members()) {
    if (member.label == options_.self) continue;
    const auto room = co_await net::with_deadline(kAsk, peers_.look(member.label));
    if (!room && room.error().code == Code::kCancelled) co_return std::unexpected(room.error());
    if (room && !room->is_full) co_return member.label;
    others += fmt::format(", {} {}", member.label, room ? "is full" : "is unreachable");
  }
  if (const std::string why = failure(); !why.empty())
    co_return fail(Code::kDiskFull, "no node can store an upload: the disk of {} has failed ({}){}", options_.self, why,
                   others);
  co_return fail(Code::kDiskFull, "no node has space for an upload: free space on {} is below blobs.reserve{}",
                 options_.self, others);
}

net::Task<void> Disk::check_room() {
  if (const auto probed = co_await probe(); !probed && probed.error().code == Code::kCancelled) co_return probed;
  const auto here = co_await has_room_here();
  const auto spare = co_await file_pool_.run([this] { return store_.check_space(options_.short_of_space_bytes); });
  is_short_ = !spare;
  Room room = Room::kHere;
  if (here && !*here) {
    const auto other = co_await room_elsewhere();
    if (!other && other.error().code == Code::kCancelled) co_return std::unexpected(other.error());
    room = other ? Room::kElsewhere : Room::kNowhere;
  }
  if (room_.exchange(room) != room)
    log::warn("blobs.room", "full={} {}", room != Room::kHere,
              room == Room::kHere        ? "This node accepts uploads"
              : room == Room::kElsewhere ? "Uploads to this node are forwarded to other nodes"
                                         : "No node has free space; uploads are rejected");
  co_return Result<>();
}

}  // namespace kraken::blobs
