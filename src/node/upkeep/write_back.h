#pragma once
// Write-back: what was pushed where a backend keeps it goes there too, by tasks of the log, in this order: every blob
// that the manifest reaches, the links by which a docker registry on the same storage finds them, the tag. So nothing
// there names what is not there. A task writes what the tag names when it runs, not what it was added for.
//
// A request that got no answer, and one that an earlier leader began, may still take effect `late_max` after it began.
// So a tag's last write is repeated once nothing older can come behind it, and only then its task ends; and a deleted
// tag keeps its tombstone for that long.
//
// Threads: the executor's loop alone, but for `failing`. Lifetime: the executor is stopped before this and the
// references go.

#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/node/catalog/catalog.h"
#include "src/node/metadata/image.h"
#include "src/node/upkeep/executor.h"
#include "src/node/upkeep/in_flight.h"

namespace kraken::backend {
class Backends;
struct Place;
}  // namespace kraken::backend

namespace kraken::upkeep {

/// The target of a task of write-back for a tag that is missing in its backend, although it was written: what a leader
/// remembers of that does not count.
inline constexpr std::string_view kOnceMore = "once more";

class WriteBack {
 public:
  struct Options {
    Duration late_max =
        std::chrono::seconds(60);   // longer than any request may take, and than tags of backends are remembered
    std::size_t blobs_at_once = 4;  // of one manifest
    Duration soon = std::chrono::seconds(1);  // until what somebody else is at is looked at again
    Duration rest = std::chrono::seconds(2);  // after a failure, until a task finds out whether the backend still fails
    catalog::ManifestReader read = {};        // empty: SHA-512 names are not written
    /// Precedes each change of a tag, and (with an empty tag) each delete of a manifest. Empty: nothing does.
    std::function<net::Task<>(Repository, TagName, Digest manifest)> write_version = {};
    /// Whether this node has led the shard ever since then. Any thread.
    std::function<bool(metadata::ShardId, MonotonicTime)> has_led = [](auto, auto) { return true; };
  };

  /// Brings a blob to the backend of that name, from a node that holds it.
  using WriteBlob = std::function<net::Task<void>(Digest digest, std::string backend)>;
  WriteBack(Options options, catalog::Catalog& catalog, WriteBlob write_blob, const backend::Backends& backends,
            const Clock& clock = system_clock())
      : options_(options), catalog_(catalog), write_blob_(std::move(write_blob)), backends_(backends), clock_(clock) {}

  /// The backends that failed a task which this node still has to retry, and took nothing since; and why. Any thread.
  std::map<std::string, std::string> failing() const;
  /// Where a task of its kinds writes to, or deletes from; empty: nowhere. Any thread.
  std::string backend_of(const metadata::state::TaskRow& row) const;
  /// False while every backend that is written has just failed: then thousands of tasks are not tried one by one.
  bool may_run() const;
  /// Its kinds of tasks are run by this: an Executor, or what stands for one where time is simulated. REQUIRES: before
  /// the executor starts.
  template <class Runs>
  void add_to(Runs& executor) {
    using metadata::state::TaskKind;
    const auto add = [&](TaskKind kind, Run run) {
      executor.add(
          kind, kRunningMax, [this, run](Due due) { return alone(run, std::move(due)); }, [this] { return may_run(); });
    };
    add(TaskKind::kWriteBackTag, &WriteBack::write);
    add(TaskKind::kDeleteBackendTag, &WriteBack::remove);
    add(TaskKind::kWriteBackBlob, &WriteBack::write_lone_blob);
  }

 private:
  static constexpr std::uint32_t kRunningMax = 3;  // of each kind: other tasks never wait for a backend
  using Again = std::optional<Duration>;
  using Run = net::Task<Again> (WriteBack::*)(Due, std::string);
  /// What this leader did to a tag there.
  struct Done {
    std::uint64_t revision = 0;  // of the tag that was written, or of its tombstone; 0: nothing that is known
    MonotonicTime began{};
    MonotonicTime settled_at{};  // from then on nothing older than `began` can take effect
  };
  MonotonicTime now() const { return clock_.monotonic(); }
  /// `run`, unless another task is at the same tag.
  net::Task<Again> alone(Run run, Due due);
  net::Task<Again> write(Due due, std::string name);
  net::Task<Again> write_found(const Due& due, std::string name, metadata::TagRow row);
  net::Task<Again> remove(Due due, std::string name);
  /// Makes the backend agree with the catalog: writes the image, or unlinks it if it was deleted.
  net::Task<void> write_manifest(Repository repository, Digest manifest);
  net::Task<void> write_version(const backend::Place& place, Repository repository, TagName tag, Digest manifest);
  net::Task<void> write_tag(const backend::Place& place, Repository repository, TagName tag, Digest digest);
  /// kUnsupported: nothing is deleted there.
  net::Task<void> remove_tag(const backend::Place& place, Repository repository, TagName tag);
  /// A blob of the origin API.
  net::Task<Again> write_lone_blob(Due due, std::string name);
  net::Task<void> write_links(const backend::Place& place, Repository repository, const metadata::ImageParts& parts);
  /// Does nothing unless the manifest is deleted.
  net::Task<void> unlink_manifest(const backend::Place& place, Repository repository, Digest manifest);
  net::Task<void> finish(const Due& due);
  /// How something ended that only this backend was needed for. What fails for the first time, or anew, is logged.
  Result<> told(const backend::Place& place, Result<> result);
  /// Whether the service has what the tag named after the task was added, and nothing older can come back: of a tag
  /// that moved a thousand times while the service was away all tasks but one end so.
  bool is_overtaken(const Due& due, const std::string& name);
  /// The last thing done to the tag; from now on nothing an earlier leader began is taken for older.
  Done& done_to(const std::string& name, const Due& due);

  const Options options_;
  catalog::Catalog& catalog_;
  metadata::Client& metadata_ = catalog_.metadata();
  const WriteBlob write_blob_;
  const backend::Backends& backends_;
  const Clock& clock_;
  struct Failure {
    std::string why;
    MonotonicTime at{};
    std::map<metadata::ShardId, MonotonicTime> shards;  // of the failed tasks, each with the start of its last one
  };
  mutable std::mutex mutex_;
  std::map<std::string, Failure> failures_;       // by backend; by mutex_
  std::map<std::string, std::uint64_t> written_;  // the revision of repository@digest; at most kDoneMax
  InFlight linking_;
  std::set<std::string> busy_;        // repository:tag
  std::map<std::string, Done> done_;  // the same; at most kDoneMax
};

}  // namespace kraken::upkeep
