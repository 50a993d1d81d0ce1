#pragma once
// Puts the problems that a node's components and workers have raised into its /status. Threads: pure functions, apart
// from the state of FailingWorkers.

#include "src/api/messages/status.h"
#include "src/base/problems.h"
#include "src/net/failing_workers.h"

namespace kraken::health {

/// The problems as the node with this label reports them.
Problems reported_by(const std::string& label, const RaisedProblems& raised);

/// Fills the fields that repeat a problem's text, such as `certificate` and `conflicts`.
void derive_problem_fields(NodeStatus& node, const RaisedProblems& raised);

/// Appends one problem for the workers that keep failing, unless an outage among `problems` explains their errors.
void add_failing_workers(Problems& problems, const std::string& label, net::FailingWorkers& failing,
                         const std::vector<net::WorkerStatus>& workers);

}  // namespace kraken::health
