

#include "src/blobs/upkeep/disk.h"

#include "src/base/log.h"
#include "src/net/deadline.h"

namespace kraken::blobs {
namespace {

constexpr Duration kAsk = std::chrono::seconds(1);
constexpr Duration kLook = std::chrono::seconds(2);
constexpr std::uint64_t kBodyStepBytes = 8 << 20;  // read between two checks of the free space
constexpr int kReclaimsMax = 3;                    // the one that a caller joins may be for fewer bytes

}  // namespace

void Disk::set_reclaimer(Service::Reclaimer reclaimer) {
  reclaimer_ = std::move(reclaimer);
  can_reclaim_ = true;
}

void Disk::note_push(MonotonicTime began) {
  if (!is_short_ && !evicts_) push_load_ += (system_clock().monotonic() - began).count();
}

net::Task<void> Disk::make_room(std::uint64_t bytes) {
  for (int reclaims = 0;; ++reclaims) {
    auto room = co_await file_pool_.run([this, bytes] { return store_.check_space(bytes); });
    if (room || room.error().code != Code::kDiskFull || !can_reclaim_ || reclaims == kReclaimsMax) co_return room;
    Runs::Work reclaim = [this, bytes](const std::shared_ptr<Run>&) { return reclaimer_(bytes); };
    const auto reclaimed = co_await runs_.join(scope(), "eviction", std::move(reclaim), options_.fetch_wait);
    if (!reclaimed && reclaimed.error().code == Code::kCancelled) co_return reclaimed;
  }
}

BodyReader Disk::making_room(BodyReader body) {
  if (!can_reclaim_) return body;
  return [this, body = std::move(body), credit = std::make_shared<std::uint64_t>(0)](std::span<char> into) {
    return read_with_room(body, credit, into);
  };
}

net::Task<std::size_t> Disk::read_with_room(BodyReader body, std::shared_ptr<std::uint64_t> credit,
                                            std::span<char> into) {
  if (*credit == 0) {
    // Two steps, because the last one may still be in buffers. If there is no room, the write reports it.
    const auto room = co_await make_room(2 * kBodyStepBytes);
    if (!room && room.error().code == Code::kCancelled) co_return std::unexpected(room.error());
    *credit = kBodyStepBytes;
  }
  KR_CO_TRY(const std::size_t got, co_await body(into));
  *credit -= std::min<std::uint64_t>(*credit, got);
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
    const auto room = co_await net::with_deadline(kAsk, peers_.has_room(member.label));
    if (!room && room.error().code == Code::kCancelled) co_return std::unexpected(room.error());
    if (room && *room) co_return member.label;
    others += fmt::format(", {} {}", member.label, room ? "is full" : "is unreachable");
  }
  co_return fail(Code::kDiskFull, "no node has space for an upload: free space on {} is below blobs.reserve{}",
                 options_.self, others);
}

net::Task<void> Disk::watch_room() {
  auto self = retain(this);
  for (;;) {
    KR_CO_CHECK(co_await net::sleep_for(kLook));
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
  }
}

}  // namespace kraken::blobs
