#pragma once
// What stands behind Repair; private to src/node/upkeep. repair.cc: when a shard is walked, and the walk. repair_act.cc: what is done
// about one record.

#include <array>
#include <atomic>
#include <deque>
#include <map>
#include <mutex>
#include <set>
#include <utility>

#include "src/base/metrics.h"
#include "src/node/blobs/upkeep/plan.h"
#include "src/node/blobs/service.h"
#include "src/net/event.h"
#include "src/node/upkeep/repair.h"

namespace kraken::upkeep {

struct Repair::Impl : std::enable_shared_from_this<Impl> {
  using ShardId = metadata::ShardId;

  /// A record that a walk found wanting.
  struct Todo {
    Digest digest;
    std::uint64_t copies = 0, bytes = 0, let_go = 0;
  };
  /// What one walk of a shard found.
  struct Walk {
    std::uint64_t epoch = 0;
    std::uint64_t request = 0;                  // the last one before it began
    std::uint64_t records = 0;
    std::uint64_t open = 0;                     // records that are not satisfied
    std::map<std::string, std::uint64_t> open_of;  // by label that owns or holds them
    std::set<std::string> waits_for;
    std::uint64_t without_copy = 0;
    std::set<Digest> lost;                     // the first few of them
    std::array<std::uint64_t, 4> by_copies{};  // records with 0, 1, 2 and more good copies
    std::uint64_t copies = 0, bytes = 0, let_go = 0;
  };
  /// A shard that this node leads. On the loop alone; work that outlives the leadership keeps it.
  struct Led {
    MonotonicTime next_at{};
    Duration backoff{};
    bool again = false;     // wanted while it was walked or worked on
    bool walking = false;
    bool failed = false;    // some work of the last walk did not end well
    Result<> scanned = {};  // the outcome of the last walk
    std::size_t running = 0;
    std::deque<Todo> queue;
    std::optional<Walk> last;
    std::set<Digest> doubted;  // see Repair::recheck
    std::optional<std::uint64_t> reported;  // epoch
    std::uint64_t copies_left = 0, bytes_left = 0, let_go_left = 0;
    bool busy() const { return walking || running > 0 || !queue.empty(); }
  };
  using Each = std::function<bool(const Digest&, const metadata::BlobRow&, const std::vector<std::string>& owners, const blobs::Plan&)>;

  Impl(RepairOptions options_, metadata::Client& metadata_, blobs::Service& blobs_, jobs::Leadership& leadership, net::Workers& workers,
       net::Loop& loop_, Satisfied satisfied_);

  // repair.cc
  void set_led(ShardId shard, bool leads);
  /// Probes the nodes if that is due, and walks the shard that has been due longest. Fails while the last walk of some shard has failed.
  net::Task<void> step();
  Duration until_due() const;
  net::Task<void> probe();
  /// Asks for a walk of each shard in which a blob was lost, or a lost one has returned.
  net::Task<void> recheck_losses();
  net::Task<bool> is_lost(Digest digest);
  /// Of a blob without a copy: whether its images were deleted, so that its loss no longer matters.
  net::Task<bool> is_abandoned(Digest digest);
  net::Task<void> probe_one(std::string label, std::shared_ptr<net::Latch> asked);
  /// The only way in which `stores` learns of a store; none: the node is silent. Asks for the walks that follow from it.
  void heard(const std::string& label, std::optional<StoreId> id);
  net::Task<void> walk(ShardId shard, std::shared_ptr<Led> led);
  /// Plans every record of the shard; `each` may end it by false.
  net::Task<void> records(ShardId shard, std::shared_ptr<const ring::Ring> ring, Each each);
  /// True: every record of the shard is as the ring wants it.
  bool walked(ShardId shard, Led& led, Walk walk, bool whole);
  void want(Led& led, Duration in);
  void want_all(Duration in);
  void worked(Led& led);
  blobs::LiveStores live() const;
  blobs::Plan plan_for(const Digest& digest, const metadata::BlobRow& row, const std::vector<std::string>& owners,
                       const ring::Ring& ring, const blobs::LiveStores& answering) const;
  void publish();

  // repair_act.cc
  void dispatch();
  net::Task<void> act(std::shared_ptr<Led> led, Todo todo, std::shared_ptr<std::size_t> left_in_batch);
  net::Task<void> act_now(Digest digest);
  net::Task<void> copy(std::string label, Digest digest, std::uint64_t bytes);
  net::Task<void> let_go(std::string label, Digest digest, std::uint64_t epoch);
  net::Task<void> forget(Digest digest, metadata::Holder holder, std::size_t owners);
  net::Task<api::StoreState> look_at(std::string label);
  void note(RepairEvent event);
  net::Task<RepairProgress> progress(std::uint64_t request, std::uint64_t after, std::string label, std::size_t limit);
  net::Task<std::vector<RepairStep>> preview(std::string label, std::size_t limit);

  static MonotonicTime now() { return system_clock().monotonic(); }

  const RepairOptions options;
  metadata::Client& metadata;
  blobs::Service& blobs;
  net::Loop& loop;
  const Satisfied satisfied;
  net::Event event;
  std::atomic<std::uint64_t> number;  // of the last request or event: one row, so that it tells which came first

  // On the loop alone:
  std::map<ShardId, std::shared_ptr<Led>> led;
  std::map<std::string, std::optional<StoreId>> stores;  // label -> what it last answered with; none: it does not answer
  std::map<std::string, StoreId> last_stores;            // the same, kept while it does not answer
  blobs::Evicting evicting{.full = {}, .idle_blobs = options.evicts_idle_blobs};
  std::set<std::string> strangers;                       // labels out of the ring that records name
  std::set<StoreId> found_gone;  // since the last probe
  std::set<Digest> lost_from_images;  // a manifest referenced them when their loss was found
  std::set<Digest> lost_while_leading;  // still reported: the next leader knows of them only after its first scan
  std::size_t running = 0;
  MonotonicTime probe_at{};                              // when the nodes are asked again
  MonotonicTime copy_at{};                               // when the next copy may begin, by bytes_per_second
  std::deque<std::pair<MonotonicTime, std::uint64_t>> recent;  // bytes copied in the last half minute
  std::deque<RepairEvent> events;
  std::uint64_t copies_done = 0, bytes_done = 0, let_go_done = 0;

  metrics::Counter& copies_total = metrics::counter("kr_repair_copies_total", "Blob replicas created by repair");
  metrics::Counter& copied_bytes_total = metrics::counter("kr_repair_copied_bytes_total", "Blob bytes copied by repair");

  mutable std::mutex mutex;
  RepairStatus published;
  net::WorkerScope scope;  // last
};

}  // namespace kraken::upkeep
