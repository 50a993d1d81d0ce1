// Where an upload goes that this node's disk has no room for.

#include "src/base/log.h"
#include "src/blobs/impl.h"
#include "src/net/deadline.h"

namespace kraken::blobs {
namespace {

constexpr Duration kAsk = std::chrono::seconds(1);
constexpr Duration kLook = std::chrono::seconds(2);

}  // namespace

net::Task<bool> Service::Impl::has_room_here() {
  auto room = co_await file_pool_.run([this] { return store_.check_space(0); });
  if (!room && room.error().code != Code::kDiskFull) co_return std::unexpected(std::move(room).error());
  co_return room.has_value();
}

net::Task<std::string> Service::Impl::room_elsewhere() {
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

net::Task<void> Service::Impl::watch_room() {
  auto self = shared_from_this();
  for (;;) {
    KR_CO_CHECK(co_await net::sleep_for(kLook));
    const auto here = co_await has_room_here();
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
