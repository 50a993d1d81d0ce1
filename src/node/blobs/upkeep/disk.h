#pragma once
// This node's blob disk: waiting for its space, which the store's ledger assigns, and its health and load.
// Threads: any loop.

#include "src/net/event.h"
#include "src/node/blobs/component.h"

namespace kraken::blobs {

class Disk : public Component {
 public:
  /// A request gives up after so long without an eviction for it.
  static constexpr Duration kPatience = std::chrono::seconds(10);

  explicit Disk(Resources& resources) : Component(resources) { publish_usage(); }

  // These wait for the ledger's decision. kDiskFull: the bytes cannot fit, or the disk has failed.

  /// Takes no space, and evicts nothing.
  net::Task<void> check_fits(std::uint64_t bytes, blob::Reserve reserve) {
    return await({.reserve = reserve, .bytes = bytes});
  }
  /// A file with space for so many bytes.
  net::Task<std::shared_ptr<blob::Upload>> create_upload(std::string name, std::uint64_t bytes, blob::Reserve reserve);
  /// Extends the upload's space to so many bytes in all, unless it has them.
  net::Task<void> reserve(std::shared_ptr<blob::Upload> upload, std::uint64_t bytes, std::uint64_t ahead_bytes = 0);
  /// For a body of unknown length, which reserves its space as it is read. REQUIRES: nothing writes to the upload.
  http::BodyReader reserving(std::shared_ptr<blob::Upload> upload, http::BodyReader body);

  /// Never waits for the evictor.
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
  std::uint64_t pin_budget() const { return ledger_.pin_budget(); }

  /// Notified when a request begins to wait, or waits for something else.
  net::Event& demand() { return demand_; }
  /// Has the seeder close these blobs, each as soon as no peer reads it.
  net::Task<void> stop_seeding(std::vector<Digest> digests);

  /// A push has used the disk or the log from `began` until now.
  void note_push(MonotonicTime began);
  /// The total time that pushes have spent storing blobs on this node, for work that yields to them. It stands still
  /// while space is short.
  Duration push_load() const { return Duration(push_load_.load()); }

 private:
  class ReservingBody;

  /// The wish's claim outlives the call.
  net::Task<void> await(blob::Ledger::Wish wish);
  /// Corrects the ledger. kDiskFull: the disk has failed.
  net::Task<void> measure();
  void publish_usage() const;

  blob::Ledger& ledger_ = store_.ledger();
  net::Event demand_;
  std::atomic<Room> room_{Room::kHere};
  std::atomic<bool> evicts_{false};
  std::atomic<bool> is_short_{false};  // of space
  std::atomic<Duration::rep> push_load_{0};
  mutable std::mutex mutex_;
  std::string failure_;  // guarded by mutex_
};

}  // namespace kraken::blobs
