#pragma once
// Requests to the admin port for commands that look at the whole cluster. Blocks. Threads: one at a time.

#include <nlohmann/json.hpp>

#include "tools/admin_session.h"
#include "tools/asked.h"

namespace kraken::tools {

class ClusterView {
 public:
  /// `host` as for find_asked.
  explicit ClusterView(std::string host) : host_(std::move(host)) {}

  /// Always has "problems". After a first success it turns to another node if the chosen one is down.
  Result<nlohmann::ordered_json> status();
  Result<nlohmann::ordered_json> request(http::Method method, std::string path);

  /// REQUIRES: a request has succeeded.
  const AdminSession& session() const { return session_; }

 private:
  const std::string host_;
  Caller caller_;
  AdminSession session_{caller_, {}, Output::kJson, std::chrono::seconds(15)};
  std::vector<std::string> node_hosts_;
};

/// Of an element of "problems": its text, and the command to run with the place to run it.
std::string problem_text(const nlohmann::ordered_json& problem);
std::string problem_next(const nlohmann::ordered_json& problem);
void print_problem(const nlohmann::ordered_json& problem);

/// Warns of each entry of the answer's "unanswered", and returns the exit code.
int report_unanswered(const nlohmann::ordered_json& answer);

}  // namespace kraken::tools
