#pragma once
// Replication: what was pushed here goes to other clusters and registries, by tasks of the log. A task sends what its
// tag names when it runs; one whose tag has moved since ends, since the later push has a task of its own.
//
// Threads: the executor's loop alone, but for `states`. Lifetime: the executor is stopped before this and the
// references go.

#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "http/client.h"
#include "src/node/policy/latest.h"
#include "src/node/replication/content.h"
#include "src/node/replication/lane.h"
#include "src/node/replication/remotes.h"
#include "src/node/upkeep/executor.h"

namespace kraken::replication {

class Replication {
 public:
  /// A remote that cannot be used is logged, and its tasks stay.
  Replication(Lane::Options options, policy::Latest<Remotes> remotes, Content content, http::Client& client);
  ~Replication();
  Replication(const Replication&) = delete;
  Replication& operator=(const Replication&) = delete;

  /// Its kinds of tasks are run by this. REQUIRES: before the executor starts.
  void add_to(upkeep::Executor& executor);
  /// Of each remote. Any thread, as all below.
  std::vector<RemoteState> states() const;
  std::vector<std::string> names() const;
  /// Null: there is none of this name, or it cannot be used. It stays usable after the remote has changed.
  std::shared_ptr<const Remote> remote(const std::string& name) const;
  /// kNotFound instead of null. Its target is to be used on the executor's loop alone.
  Result<std::shared_ptr<Lane>> lane(const std::string& name) const;
  /// Whether the value may be spoken of there: it matches, or it is attached to something, and the repository has tags
  /// that match. A remote hears nothing of other repositories, not even their names.
  net::Task<bool> may_go(Value value, const Remote& remote) const;
  /// Has the value sent there. `revision`: of a tag.
  net::Task<void> add_task(std::string remote, Value value, std::uint64_t revision) const;
  /// To all remotes that match. kNotFound: no such tag.
  net::Task<void> send_again(QualifiedTag tag) const;
  /// A blob alone to the stock origins at that address. kDenied: they belong to no remote. On the executor's loop
  /// alone.
  net::Task<void> send_blob(std::string name, Digest digest, std::string origin) const;

 private:
  using Again = std::optional<Duration>;

  struct Lanes {
    std::shared_ptr<const Remotes> of = {};
    std::vector<std::shared_ptr<Lane>> all = {};
    std::map<std::string, std::string> unusable = {};  // why, by remote
  };

  /// Those of the remotes that the policy has now.
  std::shared_ptr<const Lanes> lanes() const;
  Result<std::shared_ptr<Lane>> open_lane(std::shared_ptr<const Remote> remote) const;
  std::uint32_t running_max(const Lanes& lanes) const;
  net::Task<Again> run(upkeep::Due due);
  /// `task`: as `waiting` knows it.
  net::Task<Again> send(Lane& lane, upkeep::Due due, std::string task);
  net::Task<Again> forget(upkeep::Due due);
  /// None: nothing of this task is left to do.
  net::Task<std::optional<Value>> value_of(const upkeep::Due& due, const Remote& remote) const;
  /// The tag was pushed again: that push has a task of its own.
  net::Task<bool> was_replaced(const upkeep::Due& due) const;
  net::Task<MonotonicTime> since(const upkeep::Due& due) const;
  net::Task<void> finish(const upkeep::Due& due) const;

  const Lane::Options options_;
  const Content content_;
  const policy::Latest<Remotes> remotes_;
  http::Client& client_;
  mutable std::mutex mutex_;  // guards the rest
  mutable std::shared_ptr<const Lanes> lanes_ = std::make_shared<const Lanes>();
  upkeep::Executor* executor_ = nullptr;
};

}  // namespace kraken::replication
