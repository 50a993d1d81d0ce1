#pragma once
// A session that follows the cluster's status from node to node. It blocks. Threads: one at a time.

#include "tools/admin_session.h"

namespace kraken::tools {

class StatusSession : public AdminSession {
 public:
  explicit StatusSession(std::string host) : AdminSession(std::move(host)) {}
  explicit StatusSession(const AdminSession& session) : AdminSession(session) {}

  /// Turns to another node, also for later calls, if the chosen one has not joined yet or has gone down.
  Result<health::ClusterStatus> status();
  /// Returns the last status as the node sent it, with any fields that only a newer release knows.
  const std::string& status_text() const { return status_text_; }

 private:
  Result<http::Answer> ask_any_node();

  std::vector<std::string> node_hosts_;
  std::string status_text_;
};

}  // namespace kraken::tools
