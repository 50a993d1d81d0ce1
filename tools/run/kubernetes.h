#pragma once
// The Kubernetes API for the Helm chart's hooks, with the pod's service account and in its namespace. Blocks.

#include <string>

#include "tools/caller.h"

namespace kraken::tools {

/// POSTs `body`, or GETs without one. `group` is a path such as "apis/apps/v1". Any status is a success.
Result<Reply> call_kubernetes(const std::string& group, const std::string& resource, std::string body = {});

/// kNotFound if the node lacks the label.
Result<std::string> node_label(const std::string& node, const std::string& key);

/// Succeeds also if the node lacks the taint.
Result<> remove_taint(const std::string& node, const std::string& key);

/// Waits until a pod is ready on every worker that should have one. It skips and returns those that do not respond.
Result<std::vector<std::string>> wait_for_daemon_set(const std::string& name, Duration timeout);

}  // namespace kraken::tools
