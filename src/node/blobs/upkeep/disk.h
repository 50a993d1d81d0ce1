#pragma once
// The free space and the load of this node's blob disk. Threads: any loop.

#include "src/node/blobs/component.h"
#include "src/node/blobs/upkeep/evictable.h"

namespace kraken::blobs {

class Disk : public Component {
 public:
  using Component::Component;

  /// Evicts blobs until an upload of so many bytes fits, and returns whether it evicted any. Called before an upload is
  /// refused.
  using Reclaimer = std::function<net::Task<bool>(std::uint64_t bytes, blob::Reserve reserve, Evictable what)>;
  /// REQUIRES: before the first upload.
  void set_reclaimer(Reclaimer reclaimer);
  /// Evicts blobs if `bytes` do not fit. kDiskFull: they still do not, or the disk has failed.
  net::Task<void> make_room(std::uint64_t bytes, blob::Reserve reserve = blob::Reserve::kKept) {
    return take_room(bytes, reserve, {});
  }
  /// A file with `bytes` allocated to it. Evicts again if other uploads took the space that `make_room` had freed.
  net::Task<std::shared_ptr<blob::Upload>> create_upload(std::string name, std::uint64_t bytes, blob::Reserve reserve);
  /// A body that makes room for itself as it is read.
  http::BodyReader making_room(http::BodyReader body, blob::Reserve reserve);
  net::Task<bool> has_room_here();
  /// The label of another node that takes uploads, for a node whose disk is full. kDiskFull: none does.
  net::Task<std::string> room_elsewhere();
  /// Finds out where uploads can go. A worker repeats it.
  net::Task<void> check_room();
  /// As of the last two seconds.
  Room room() const { return room_; }
  /// Tries a write, and updates `failure`. kDiskFull if it fails.
  net::Task<void> probe();
  /// Why the disk cannot be written, which counts as having no room. Empty if it can.
  std::string failure() const;
  /// Whether blobs leave for want of room (evictor.h): then repair gives this node no copy of what a durable backend
  /// has.
  bool evicts() const { return evicts_; }
  void set_evicts(bool evicts) { evicts_ = evicts; }

  /// A push has used the disk or the log from `began` until now.
  void note_push(MonotonicTime began);
  /// The total time that pushes have spent storing blobs on this node, for work that yields to them. It stands still
  /// while space is short.
  Duration push_load() const { return Duration(push_load_.load()); }

 private:
  struct BodyProgress {
    std::uint64_t read = 0;
    std::uint64_t checked = 0;  // room was made up to this offset
  };

  /// Takes space once it is free, on the file pool. kDiskFull: another upload took it first.
  using Allocate = std::function<Result<>()>;

  net::Task<void> take_room(std::uint64_t bytes, blob::Reserve reserve, Allocate allocate);
  /// For a fetch, which may use half of the reserve, and waits for the space of blobs that were just evicted.
  net::Task<void> borrow_room(std::uint64_t bytes, Allocate allocate);
  net::Task<void> evict_for(std::uint64_t bytes, blob::Reserve reserve, Allocate allocate = {});
  net::Task<void> reclaim(std::uint64_t bytes, blob::Reserve reserve, Evictable what);
  net::Task<std::size_t> read_with_room(http::BodyReader body, blob::Reserve reserve,
                                        std::shared_ptr<BodyProgress> progress, std::span<char> into);

  Reclaimer reclaimer_;  // read once can_reclaim_ is set
  std::atomic<bool> can_reclaim_{false};
  std::atomic<std::uint64_t> evictions_{0};     // reclaims that evicted something
  std::atomic<MonotonicTime> freeing_until_{};  // until then, readers may keep an evicted blob's file open
  std::atomic<Room> room_{Room::kHere};
  std::atomic<bool> evicts_{false};
  std::atomic<bool> is_short_{false};  // of space
  std::atomic<Duration::rep> push_load_{0};
  std::atomic<MonotonicTime> borrowed_until_{};  // until then, fetched blobs may stay in the reserve
  mutable std::mutex mutex_;
  std::string failure_;  // guarded by mutex_
};

}  // namespace kraken::blobs
