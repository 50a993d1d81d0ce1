#pragma once
// The Helm chart's hook before an upgrade or a rollback, which `kraken rollout check` runs in a pod. Blocks.

#include <string>

namespace kraken::tools {

struct ChartArguments {
  std::string stateful_set;
  int replicas = 0;
  std::string host;
  bool needs_own_workers = false;  // no two nodes may share a worker
};

/// Reports the first obstacle, and returns the exit code.
int check_chart(const ChartArguments& arguments);

}  // namespace kraken::tools
