#include "tools/admin_session.h"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>
#include <sstream>

#include "tools/credentials.h"
#include "tools/image_names.h"

namespace kraken::tools {

Result<> AdminSession::connect(http::Ports ports) const {
  if (!node.host.empty()) return {};
  const bool is_for_clients = ports.overlaps({api::kRegistryPort, api::kTeamsPort});
  auto found = find_asked(caller(), host_, is_for_clients ? Asked::kCatalog : asked_);
  has_invalid_host = !found && found.error().code == Code::kInvalidArgument;
  KR_TRY(node, std::move(found));
  return {};
}

Result<std::string> AdminSession::text(api::Request call) const {
  KR_CHECK(connect(call.ports));
  http::ClientRequest request;
  request.method = call.method;
  request.host = node.host;
  request.port = node.port;
  request.target = std::move(call.target);
  request.body = std::move(call.body);
  request.timeout = timeout;
  auto sent = caller().call(std::move(request));
  if (!sent && sent.error().code == Code::kUnavailable && !call.ports.overlaps({api::kRegistryPort, api::kTeamsPort}))
    if (const auto login = saved_login(node.host, node.port); login && login->port != node.port)
      sent.error().detail +=
          fmt::format("; you logged in on port {}, but this command needs a node's admin port", login->port);
  KR_TRY(const Reply reply, std::move(sent));
  last_status_ = reply.status;
  if (reply.status == 412) return fail(Code::kConflict, "{}", reply.body);
  if (reply.status == 404 && reply.body.starts_with("404 page not found"))
    return fail(
        Code::kUnsupported,
        "{} does not support this command; use --host to choose an upgraded node, with its admin or registry port",
        node.host);
  if (reply.status != 200) return std::unexpected(error_of(reply, node.host));
  return reply.body;
}

Result<admin::ClusterStatus> AdminSession::status() {
  const Duration usual = std::exchange(timeout, std::chrono::seconds(15));
  auto response = text(api::kStatus.cluster());
  if (!response && last_status_ == 503 && node_hosts_.empty()) {
    std::istringstream contacts(text(api::kRing.contacts()).value_or(""));
    for (std::string host; contacts >> host;) node_hosts_.push_back(host);
  }
  for (const std::string& other : node_hosts_) {
    if (response) break;
    node.host = other;
    response = text(api::kStatus.cluster());
  }
  timeout = usual;
  if (!response && response.error().code == Code::kUnsupported)  // every node has this route
    return std::unexpected(client::not_a_node(Code::kNotFound));
  KR_TRY(status_text_, std::move(response));
  KR_TRY(auto whole, parse<admin::ClusterStatus>(status_text_));
  node_hosts_.clear();
  for (const admin::NodeStatus& one : whole.nodes) node_hosts_.push_back(one.host);
  return whole;
}

nlohmann::ordered_json AdminSession::document(std::string_view schema, const nlohmann::ordered_json& result) const {
  nlohmann::ordered_json out{{"schema", fmt::format("kraken.{}/1", schema)},
                             {"asked", {{"node", node.host}, {"at", to_rfc3339(system_clock().wall())}}}};
  out.update(result);
  if (!out.contains("problems")) out["problems"] = nlohmann::ordered_json::array();
  return out;
}

void AdminSession::print(std::string_view schema, const nlohmann::ordered_json& result, std::string_view text) const {
  if (output != Output::kJson) return fmt::print("{}", with_pod_names(std::string(text)));
  fmt::print("{}\n", document(schema, result).dump(2));
}

void AdminSession::print_json(std::string_view schema, const std::string& result, std::string_view text) const {
  print(schema, nlohmann::ordered_json::parse(result), text);
}

CLI::App* add_admin_command(CLI::App& above, Invocation& invocation, const std::string& name, const std::string& help,
                            std::function<Result<int>(AdminSession&)> run, std::string_view group) {
  CLI::App* command = add_command(above, name, help, group);
  const auto host = std::make_shared<std::string>();
  add_host_option(*command, *host);
  add_output_option(*command, invocation);
  const auto execute = [&invocation, host, run = std::move(run)] {
    AdminSession session(*host, invocation.output);
    session.timeout = std::chrono::minutes(2);
    const Result<int> code = run(session);
    if (code) return session.has_invalid_host ? int{kExitUsage} : *code;
    const int usual = refused(code.error());
    return code.error().code == Code::kConflict ? int{kExitChanged} : usual;
  };
  command->callback([&invocation, execute] { invocation.run = execute; });
  return command;
}

}  // namespace kraken::tools
