#include "tools/status_session.h"

#include <sstream>
#include <utility>

namespace kraken::tools {

Result<http::Answer> StatusSession::ask_any_node() {
  auto answer = send(api::kStatus.cluster());
  if (answer && answer->status == 503 && node_hosts_.empty()) {
    std::istringstream contacts(text(api::kRing.contacts()).value_or(""));
    for (std::string host; contacts >> host;) node_hosts_.push_back(host);
  }
  for (const std::string& other : node_hosts_) {
    if (answer && api::is_success(answer->status)) break;
    node.host = other;
    answer = send(api::kStatus.cluster());
  }
  return answer;
}

Result<health::ClusterStatus> StatusSession::status() {
  const Duration usual = std::exchange(timeout, std::chrono::seconds(15));
  auto answer = ask_any_node();
  timeout = usual;
  if (!answer) return std::unexpected(answer.error());
  auto whole = read<health::ClusterStatus>(*answer);
  // Every node has this route.
  if (!whole && whole.error().code == Code::kUnsupported) return std::unexpected(client::not_a_node(Code::kNotFound));
  if (!whole) return whole;
  status_text_ = std::move(answer->body);
  node_hosts_.clear();
  for (const health::NodeStatus& one : whole->nodes) node_hosts_.push_back(one.host);
  return whole;
}

}  // namespace kraken::tools
