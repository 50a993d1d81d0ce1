#include "src/node/health/raised.h"

#include <algorithm>

namespace kraken::health {
namespace {

bool is_outage(const Problem& problem) {
  using enum ProblemCode;
  constexpr ProblemCode kOutages[] = {kNoLeader,   kNoPushes, kNotReady, kDown,    kLinkCut,
                                      kPortClosed, kRefused,  kFenced,   kBackend, kSlowDisk};
  return std::ranges::any_of(kOutages, [&problem](ProblemCode code) { return problem.is(code); });
}

}  // namespace

Problems reported_by(const std::string& label, const RaisedProblems& raised) {
  Problems all;
  for (const RaisedProblem& one : raised) {
    const auto& [extent, name] = one.subject;
    Problem& problem = all.emplace_back(Problem::of(one.code, label, name, one.text));
    if (extent == ProblemSubject::Extent::kNode) problem.subject = name.empty() ? label : label + ":" + name;
    if (extent == ProblemSubject::Extent::kCluster) problem.node.clear();
    problem.next = one.next;
    problem.since = one.since;
  }
  return all;
}

void derive_problem_fields(NodeStatus& node, const RaisedProblems& raised) {
  using enum ProblemCode;
  for (const RaisedProblem& one : raised) {
    if (one.code == kCertificate) node.certificate = one.text;
    if (one.code == kUsersFile) node.users_file = one.text;
    if (one.code == kAuditLog) node.audit_log = one.text;
    if (one.code == kOpenPeers) node.open_peers = one.text;
    if (one.code == kConflict) node.conflicts.push_back(one.text);
    if (one.code == kBackend && one.subject.name == kBackendOwnership) node.foreign_backends.push_back(one.text);
    if (one.code == kBackend && node.backend_states.contains(one.subject.name))
      node.backend_states.at(one.subject.name).why = one.text;
  }
}

void add_failing_workers(Problems& problems, const std::string& label, net::FailingWorkers& failing,
                         const std::vector<net::WorkerStatus>& workers) {
  const auto outage = std::ranges::any_of(problems, is_outage) ? net::Outage::kReported : net::Outage::kNone;
  if (std::string text = failing.describe(workers, outage); !text.empty())
    problems.push_back(Problem::of(ProblemCode::kWorkerFailing, label, label, std::move(text)));
}

}  // namespace kraken::health
