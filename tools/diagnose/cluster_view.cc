#include "tools/diagnose/cluster_view.h"

#include "src/admin/problems.h"
#include "src/base/printable.h"
#include "tools/command.h"

namespace kraken::tools {

using json = nlohmann::ordered_json;

Result<json> ClusterView::request(http::Method method, std::string path) {
  if (session_.node.host.empty()) {
    KR_TRY(session_.node, find_asked(caller_, host_));
  }
  return session_.call(method, std::move(path));
}

Result<json> ClusterView::status() {
  auto answer = request(http::Method::kGet, "/status");
  for (const std::string& other : node_hosts_) {
    if (answer) break;
    session_.node.host = other;
    answer = request(http::Method::kGet, "/status");
  }
  KR_TRY(json whole, std::move(answer));
  if (!whole.contains("nodes")) return fail(Code::kProtocol, "the server is not a kraken node; check --host");
  node_hosts_.clear();
  for (const json& node : whole["nodes"]) node_hosts_.push_back(node.value("host", ""));
  if (!whole.contains("health")) whole["problems"] = admin::problems_of(whole);
  return whole;
}

std::string problem_text(const json& problem) {
  const std::string node = problem.value("node", "");
  return printable((node.empty() ? "" : node + ": ") + problem.value("text", ""));
}

std::string problem_next(const json& problem) {
  const std::string node = problem.value("node", "");
  return printable(problem.value("next", "") + (node.empty() ? "" : "  # on " + node));
}

void print_problem(const json& problem) {
  const json since = problem.value("since", json());
  fmt::print("Problem: {}\n  {}{}; next: {}\n", problem_text(problem), printable(problem.value("code", "")),
             since.is_string() ? " since " + printable(since.get<std::string>()) : "", problem_next(problem));
}

int report_unanswered(const json& answer) {
  const auto unanswered = answer.value("unanswered", std::vector<std::string>());
  for (const std::string& why : unanswered) fmt::print(stderr, "kraken: warning: no answer from {}\n", printable(why));
  return unanswered.empty() ? kExitOk : kExitPartial;
}

}  // namespace kraken::tools
