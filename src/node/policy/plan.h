#pragma once
// What must change so that the cluster has exactly the entries of some documents. Threads: a pure function.

#include "src/node/metadata/settings.h"
#include "src/node/policy/kind.h"
#include "src/node/policy/snapshot.h"

namespace kraken::policy {

struct Wanted {
  std::vector<config::Document> documents = {};
  Names removed = {};
  bool take_over = false;
};

/// Parses the documents, in which nothing is substituted.
Result<Wanted> read_request(const ApplyRequest& request);

struct Plan {
  ApplyResult result = {};  // without the nodes
  /// For Settings::put_all, which refuses them if the snapshot is out of date in anything that they rest on.
  std::vector<metadata::SettingChange> writes = {};
};

/// kDenied: the author may not make a change. kConflict: an entry has another source. kInvalidArgument. kTooLarge.
Result<Plan> make_plan(const Snapshot& snapshot, const Wanted& wanted, const Author& author);

}  // namespace kraken::policy
