// kraken cert token: by what agents join. The secret is made here, and the cluster gets to know its hash.

#include "tools/access/cert_token_command.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "config/values.h"
#include "src/api/registry.h"
#include "src/base/printable.h"
#include "src/base/rng.h"
#include "src/core/digest.h"
#include "src/core/join_token.h"
#include "src/core/json_text.h"
#include "tools/asked.h"
#include "tools/caller.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

using nlohmann::json;
using std::chrono::seconds;

constexpr const char* kWhat = "cert token";

struct Words {
  std::string node;
  bool agents = false;
  std::string ttl = "1h";
  std::uint32_t uses = 1;
  bool replace = false;
  bool list = false;
  std::string revoked;
};

/// kNotFound: its answer to an unknown path or token.
Result<json> ask(const Words& words, const http::Route& route, std::string body = {}) {
  api::Request call(route);
  if (!words.revoked.empty()) call.set("id", words.revoked);
  Caller caller;
  KR_TRY(const Target target, find_asked(caller, words.node, Asked::kPush));
  http::ClientRequest request;
  request.method = call.method;
  request.host = target.host;
  request.port = target.port;
  request.target = call.target;
  request.headers = {{"Content-Type", "application/json"}};
  request.body = std::move(body);
  request.timeout = seconds(30);
  KR_TRY(const Reply reply, caller.call(std::move(request)));
  if (reply.status == 404)
    return fail(Code::kNotFound,
                "{}:{} returned 404; check that it is the registry port of a node with agent enrollment", target.host,
                target.port);
  if (reply.status >= 300) return std::unexpected(error_of(reply, fmt::format("{}:{}", target.host, target.port)));
  return json::parse(reply.body.empty() ? "{}" : reply.body, nullptr, false);
}

/// The token goes only to a terminal, because the standard error of a script may end in a log.
void print_install_command(const std::string& fetch, const JoinToken& token) {
  const bool is_terminal = ::isatty(STDERR_FILENO) == 1;
  flush_output();  // the token stays the first line
  fmt::print(stderr, "To make a new host an agent, run this there{}:\n{} | {}bash\n",
             is_terminal ? "" : ", and enter the token or export it as KRAKEN_TOKEN", printable(fetch),
             is_terminal ? fmt::format("KRAKEN_TOKEN={} ", token.str()) : "");
}

int make(const Words& words, Output output) {
  const auto ttl = config::parse_duration(words.ttl);
  if (!ttl) return report(ttl.error(), "--ttl"), kExitUsage;
  JoinToken token{.authority = {}, .id = random_hex(8), .secret = random_hex(32)};
  const json wanted{{"id", token.id},
                    {"hash", Digest::of(token.secret).hex()},
                    {"uses", words.uses},
                    {"seconds", std::chrono::duration_cast<seconds>(*ttl).count()},
                    {"replaces", words.replace}};
  const auto made = ask(words, api::kCredentials.add_join_token, wanted.dump());
  if (!made) return report(made.error(), kWhat);
  if (!made->is_object()) return report(client::not_a_node(), kWhat);
  token.authority = made->value("authority", "");
  if (output == Output::kJson)
    fmt::print("{}\n", json{{"id", token.id}, {"token", token.str()}}.dump(2));
  else
    fmt::print("{}\n", token.str());
  if (const std::string fetch = text_at(*made, "install"); !fetch.empty()) print_install_command(fetch, token);
  return kExitOk;
}

int list(const Words& words, Output output) {
  const auto found = ask(words, api::kCredentials.list_join_tokens);
  if (!found) return report(found.error(), kWhat);
  if (!found->is_object() || !found->contains("tokens")) return report(client::not_a_node(), kWhat);
  if (output == Output::kJson) {
    fmt::print("{}\n", found->dump(2));
    return kExitOk;
  }
  const auto now = std::chrono::duration_cast<seconds>(system_clock().wall().time_since_epoch()).count();
  std::vector<std::vector<std::string>> rows{{"id", "uses left", "expires in", "replaces", "problem"}};
  for (const json& token : found->at("tokens"))
    rows.push_back({token.value("id", ""), std::to_string(token.value("uses", 0U)),
                    human_duration(static_cast<double>(std::max<std::int64_t>(token.value("until", now) - now, 0))),
                    token.value("replaces", false) ? "yes" : "no", token.value("problem", "")});
  fmt::print("{}", rows.size() > 1 ? format_table(rows) : "No join tokens\n");
  return kExitOk;
}

int revoke(const Words& words) {
  const auto gone = ask(words, api::kCredentials.revoke_join_token);
  if (!gone && gone.error().code == Code::kNotFound)
    return report(
        Error{Code::kNotFound, fmt::format("join token {} not found; list tokens with --list", words.revoked)}, kWhat);
  if (!gone) return report(gone.error(), kWhat);
  fmt::print("Revoked token {}; enrolled agents are not affected\n", words.revoked);
  return kExitOk;
}

}  // namespace

void add_cert_token(CLI::App& cert, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command = add_command(cert, "token", "Create, list or revoke agent join tokens");
  CLI::Option* agents = command->add_flag("--agents", words->agents, "Create a join token and print it");
  command->add_option("--ttl", words->ttl, "Set the token's lifetime, such as 30m or 24h")->capture_default_str();
  command->add_option("--uses", words->uses, "Limit the number of agents that can join with the token")
      ->capture_default_str();
  command->add_flag("--replace", words->replace,
                    "Let a joining agent take the name of one whose certificate is still valid");
  CLI::Option* list_all = command->add_flag("--list", words->list, "List join tokens")->excludes(agents);
  CLI::Option* revoked = command->add_option("--revoke", words->revoked, "Revoke the token with this ID")
                             ->excludes(agents)
                             ->excludes(list_all);
  command->add_option("--node,--host", words->node,
                      "Connect to this node (HOST[:REGISTRY_PORT]). Defaults to KRAKEN_HOST, then the configuration in "
                      "/etc/kraken, then loopback");
  add_output_option(*command, invocation);
  command->footer(
      "Example:\n"
      "  kraken cert token --agents --ttl 1h --uses 500\n"
      "  KRAKEN_TOKEN=K1... kraken agent --join 10.0.0.1:5000\n\n"
      "Run this on a node, or with a certificate from `kraken cert issue client` (KRAKEN_CA, KRAKEN_CERT).\n"
      "The token is shown only once. If you lose it, create another.\n"
      "If the node has install.package, the command that installs an agent follows on standard error.");
  command->callback([&invocation, words, agents, list_all, revoked] {
    if (agents->count() + list_all->count() + revoked->count() == 0) throw CLI::RequiredError("--agents");
    invocation.run = [&invocation, words] {
      if (words->list) return list(*words, invocation.output);
      return words->revoked.empty() ? make(*words, invocation.output) : revoke(*words);
    };
  });
}

}  // namespace kraken::tools
