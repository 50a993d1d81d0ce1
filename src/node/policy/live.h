#pragma once
// This node's policy, as node.yaml and the cluster's rows change it. A consumer either derives what it needs from the
// newest snapshot when it asks, or subscribes if a change has effects of its own.
// Threads: any. Subscribers run one at a time, on the thread that brought the change.

#include <functional>
#include <mutex>

#include "src/base/problems.h"
#include "src/node/metadata/settings_follower.h"
#include "src/node/policy/latest.h"
#include "src/node/policy/snapshot.h"

namespace kraken::policy {

class Live {
 public:
  /// `before` is empty at the first call.
  using Subscriber = std::function<void(const Snapshot& now, const Snapshot& before)>;

  /// Starts with the rows in `store`. `followed` and the client behind `settings` outlive it.
  Live(const config::NodeConfig& file, metadata::SettingsFollower& followed, metadata::Settings settings,
       const kv::View& store);
  void add_workers(net::WorkerScope& scope);
  /// After a reload.
  void set_file(const config::NodeConfig& file);

  std::shared_ptr<const Snapshot> snapshot() const;
  /// Has at least what the cluster had below `prefixes` when it was called. kUnavailable if this node is behind.
  net::Task<std::shared_ptr<const Snapshot>> current(std::vector<std::string> prefixes = Snapshot::prefixes()) const;

  /// Calls it now and after each change. What it uses must last until the workers have stopped.
  void subscribe(Subscriber subscriber);
  /// Returns what `make` makes of the newest snapshot. That runs again only after a change of one of the `Kinds`.
  template <class T, class... Kinds>
  Latest<T> derive(std::function<T(const Snapshot&)> make) const {
    struct Made {
      std::function<T(const Snapshot&)> make;
      std::mutex mutex{};
      std::uint64_t version = 0;
      std::shared_ptr<const T> value{};
    };
    return [this, made = std::make_shared<Made>(std::move(make))] {
      const auto now = snapshot();
      const std::scoped_lock lock(made->mutex);
      if (!made->value || made->version < now->version<Kinds...>()) {
        made->value = std::make_shared<const T>(made->make(*now));
        made->version = now->version<Kinds...>();
      }
      return made->value;
    };
  }

 private:
  void take_rows(const std::vector<metadata::Setting>& changes);
  void publish(Snapshot next);  // REQUIRES: changing_ is held
  net::Task<> end_reviews() const;
  RaisedProblems find_problems() const;

  metadata::SettingsFollower& followed_;
  const metadata::Settings settings_;
  std::mutex changing_;  // guards subscribers_; taken before mutex_
  std::vector<Subscriber> subscribers_;
  mutable std::mutex mutex_;
  std::shared_ptr<const Snapshot> snapshot_;
  ProblemCheck problems_{[this] { return find_problems(); }};
};

}  // namespace kraken::policy
