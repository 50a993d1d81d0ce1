#pragma once
// What is wrong, in one list: `kraken status`, `doctor`, the console and the metric kraken_problems all show this one,
// so that they agree. Threads: pure.

#include <string>
#include <vector>

#include "src/api/messages/status.h"

namespace kraken::health {

/// A value of not_ready_code and takes_no_pushes_code.
inline std::string disk_full_code(const std::string& store) { return store + "_disk_full"; }

/// Pages first and failing workers last, with `severity` and `next` filled in.
Problems ranked(Problems problems);

/// Whether `node`, an element of "nodes", knows that `label` was taken out of the ring.
bool is_removed(const NodeStatus& node, const std::string& label);

/// The problems that follow from a node's other fields. The node adds them to its "problems".
std::vector<Problem> problems_of_node(const NodeStatus& node);

/// Of a whole /status, each cause once, pages first.
Problems problems_of(const ClusterStatus& status);

}  // namespace kraken::health
