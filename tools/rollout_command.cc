// kraken rollout: where an upgrade of the nodes stands, and its last step, after which none of them can go back.

#include <CLI/CLI.hpp>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "tools/asked.h"
#include "tools/caller.h"
#include "tools/command.h"
#include "tools/rollout.h"

namespace kraken::tools {
namespace {

struct Words {
  std::string host;
  std::string what = "status";
};

int show(Caller& caller, const Target& target, Output output) {
  const auto text = caller.get(target.host, target.port, "/status", std::chrono::seconds(15));
  if (!text) return report(text.error(), "rollout");
  const auto status = nlohmann::json::parse(*text, nullptr, false);
  if (!status.is_object() || !status.contains("nodes"))
    return report(Error{Code::kProtocol, "the server is not a kraken node; check the address and port in --host"});
  if (output == Output::kJson) {
    fmt::print("{}\n", status.value("rollout", nlohmann::json::object()).dump(2));
  } else {
    fmt::print("{}", rollout_text(status));
  }
  return kExitOk;
}

int finish(Caller& caller, const Target& target) {
  http::ClientRequest request;
  request.method = http::Method::kPost;
  request.host = target.host;
  request.port = target.port;
  request.target = "/rollout/finish";
  request.timeout = std::chrono::seconds(30);
  const auto reply = caller.call(std::move(request));
  if (!reply) return report(reply.error(), "rollout");
  if (reply->status == 404)
    return report(Error{Code::kConflict, "this node runs an older binary; point --host at an upgraded node"},
                  "rollout");
  if (reply->status != 200) return report(error_of(*reply, "rollout"));
  fmt::print("{}", reply->body);
  return kExitOk;
}

int run(const Words& words, Output output) {
  Caller caller;
  const auto target = find_asked(caller, words.host);
  if (!target) return refused(target.error());
  return words.what == "finish" ? finish(caller, *target) : show(caller, *target, output);
}

}  // namespace

std::string rollout_text(const nlohmann::json& status) {
  const nlohmann::json rollout = status.value("rollout", nlohmann::json::object());
  if (rollout.empty())
    return "Cluster version: 1; this node runs an older binary, so query an upgraded node for details\n";
  const auto version = rollout.value("version", 1U), next = rollout.value("next", 1U);
  if (version >= next) return fmt::format("Cluster version: {}\n", version);
  std::string text = fmt::format("Cluster version: {}; nodes can still be rolled back\n", version);
  const nlohmann::json waits_for = rollout.value("waits_for", nlohmann::json::array());
  if (waits_for.empty())
    return text + fmt::format(
                      "  all nodes support version {}: activate it with `kraken rollout finish`, after which rollback "
                      "is impossible\n",
                      next);
  for (const nlohmann::json& why : waits_for)
    text += fmt::format("  version {} is blocked: {}\n", next, why.get<std::string>());
  return text;
}

void add_rollout(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command = add_command(app, "rollout", "Show or finish a rolling upgrade");
  command
      ->add_option(
          "what", words->what,
          "Action: `status` shows the cluster version and the nodes to upgrade; `finish` activates the new version")
      ->check(CLI::IsMember({"status", "finish"}))
      ->capture_default_str();
  add_host_option(*command, words->host, "Connect to this upgraded node (HOST[:ADMIN_PORT])");
  add_output_option(*command, invocation);
  command->footer(
      "Examples:\n"
      "  kraken rollout status --host 10.0.0.1\n"
      "  kraken rollout finish --host 10.0.0.1\n\n"
      "Nodes can be rolled back until `finish`; after it, older binaries are rejected.\n"
      "See docs/operations/upgrade.md.");
  command->require_subcommand(0, 1);
  add_rollout_next(*command, invocation);
  add_rollout_check(*command, invocation);
  command->callback([&invocation, words, command] {
    if (command->get_subcommands().empty())
      invocation.run = [&invocation, words] { return run(*words, invocation.output); };
  });
}

}  // namespace kraken::tools
