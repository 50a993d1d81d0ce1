#pragma once
// The other clusters and registries of the policy, and what goes to which of them. Threads: any; constant but
// for the ids of clusters, which are learned when they answer.

#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "src/node/catalog/policy.h"
#include "src/node/metadata/client.h"
#include "src/node/policy/snapshot.h"

namespace re2 {
class RE2;
}

namespace kraken::replication {

class Remote {
 public:
  explicit Remote(const config::Remote& settings, std::string problem = {});
  ~Remote();
  Remote(const Remote&) = delete;
  Remote& operator=(const Remote&) = delete;

  const config::Remote& settings() const { return settings_; }
  const std::string& name() const { return settings_.name; }
  /// Why it cannot be used, or empty. Its tasks wait meanwhile.
  const std::string& problem() const { return problem_; }
  /// `reference`: a tag or a digest.
  bool matches(const Repository& repository, std::string_view reference) const;
  /// The id of the cluster that answers there; "" while it is not known, and for a registry.
  std::string cluster() const;
  void learn_cluster(std::string id) const;

 private:
  const config::Remote settings_;
  const std::string problem_;
  std::vector<std::unique_ptr<re2::RE2>> match_;
  mutable std::mutex mutex_;
  mutable std::string cluster_;  // by mutex_
};

class Remotes {
 public:
  /// Those of the snapshot. The result shares the remotes that are the same here.
  Remotes changed_to(const policy::Snapshot& snapshot) const;

  bool empty() const { return all_.empty(); }
  const std::vector<std::shared_ptr<const Remote>>& all() const { return all_; }
  const Remote* find(std::string_view name) const;
  /// Names of those that have to hear of it. What has a subject is a task for all: whether the subject is there is seen
  /// when it runs.
  std::vector<std::string> of(const catalog::Change& change) const;

 private:
  std::vector<std::shared_ptr<const Remote>> all_;
};

}  // namespace kraken::replication
