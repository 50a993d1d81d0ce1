#pragma once
// The Helm chart's hook before an upgrade or a rollback, which `kraken rollout check` runs in a pod. Blocks.

#include <string>

#include "tools/outcome.h"

namespace kraken::tools {

struct ChartArguments {
  std::string stateful_set;
  int replicas = 0;
  std::string host;
  bool needs_own_workers = false;  // no two nodes may share a worker
};

/// Fails at the first obstacle.
Outcome check_chart(const ChartArguments& arguments);

}  // namespace kraken::tools
