#pragma once
// What is wrong, in one list: `kraken status`, the page and the metric kraken_problems all show this one, so that they
// agree. Threads: pure.

#include <array>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace kraken::admin {

struct ProblemKind {
  std::string_view code;  // what scripts and alerts go by: it stays
  std::string_view
      severity;  // page: somebody is refused now, or data is at risk; ticket: it can wait until the morning
};
inline constexpr std::array<ProblemKind, 15> kProblemKinds = {{{"down", "ticket"},
                                                               {"not_ready", "ticket"},
                                                               {"no_pushes", "page"},
                                                               {"no_leader", "page"},
                                                               {"no_copy", "page"},
                                                               {"fenced", "ticket"},
                                                               {"refused", "ticket"},
                                                               {"link_cut", "ticket"},
                                                               {"backend", "ticket"},
                                                               {"remote", "ticket"},
                                                               {"conflict", "ticket"},
                                                               {"certificate", "ticket"},
                                                               {"users_file", "ticket"},
                                                               {"audit_log", "page"},
                                                               {"open_peers", "ticket"}}};

/// What it means that p2p.access is off while the cluster asks who comes.
inline constexpr std::string_view kOpenPeers =
    "any peer can download private images because p2p.access is off; set it to `on` once all agents are upgraded";

struct Problem {
  std::string_view code;  // of kProblemKinds
  std::string node;       // whose it is; empty: the cluster's
  std::string text;       // a sentence that says what to do where that is not plain
};

/// Of one element of "nodes", as far as that node knows.
std::vector<Problem> problems_of_node(const nlohmann::ordered_json& node);

/// Of a whole /status, each once: [{"code", "severity", "node", "text"}]. `status` may be an older node's answer.
nlohmann::ordered_json problems_of(const nlohmann::ordered_json& status);

}  // namespace kraken::admin
