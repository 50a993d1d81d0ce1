// kraken cert token: by what agents join. The secret is made here, and the cluster gets to know its hash.

#include <unistd.h>

#include <cstdio>

#include "config/values.h"
#include "src/api/messages/join.h"
#include "src/api/registry.h"
#include "src/base/json_fields.h"
#include "src/base/printable.h"
#include "src/base/rng.h"
#include "src/core/digest.h"
#include "src/core/join_token.h"
#include "tools/admin_session.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

constexpr const char* kWhat = "cert token";

struct JoinTokenArguments {
  std::string node;
  bool agents = false;
  std::string ttl = "1h";
  std::uint32_t uses = 1;
  bool replace = false;
  bool list = false;
  std::string revoked;

  void declare(Options& options) {
    options.add("--agents", agents, "Create a join token and print it");
    options.add("--ttl", ttl, arg::kPeriod, "Set the token's lifetime, such as 30m or 24h").shows_default();
    options.add("--uses", uses, "Limit the number of agents that can join with the token").shows_default();
    options.add("--replace", replace, "Let a joining agent take the name of one whose certificate is still valid");
    options.add("--list", list, "List join tokens").excludes("--agents");
    options.add("--revoke", revoked, arg::text("ID"), "Revoke the token with this ID")
        .excludes("--agents")
        .excludes("--list");
    options.add("--node,--host", node, arg::kServer,
                "Connect to this node (HOST[:REGISTRY_PORT]). Defaults to KRAKEN_HOST, then the configuration in "
                "/etc/kraken, then loopback");
    options.output();
    options.refuse_if([this] { return !agents && !list && revoked.empty(); }, "--agents is required");
  }
};

struct PrintedJoinToken {
  std::string id{}, token{};
  void fields(this auto& s, auto each) { KR_REQUIRED(id, token) }
};

/// The registry port serves these routes. An unknown path or token is kNotFound.
template <class T>
Result<T> call_for_tokens(const JoinTokenArguments& arguments, api::Call<T> request) {
  Caller caller;
  KR_TRY(const Target target, find_asked(caller, arguments.node, ServerKind::kPush));
  Result<T> value = call_process(caller, target, std::move(request), std::chrono::seconds(30));
  if (!value && value.error().code == Code::kProtocol) return std::unexpected(client::not_a_node());
  if (!value && value.error().code == Code::kNotFound)
    return fail(Code::kNotFound,
                "{}:{} returned 404; check that it is the registry port of a node with agent enrollment", target.host,
                target.port);
  return value;
}

/// The token goes only to a terminal, because the standard error of a script may end in a log.
void print_install_command(const std::string& fetch, const JoinToken& token) {
  const bool is_terminal = ::isatty(STDERR_FILENO) == 1;
  flush_output();  // the token stays the first line
  fmt::print(stderr, "To make a new host an agent, run this there{}:\n{} | {}bash\n",
             is_terminal ? "" : ", and enter the token or export it as KRAKEN_TOKEN", printable(fetch),
             is_terminal ? fmt::format("KRAKEN_TOKEN={} ", token.str()) : "");
}

Outcome make_join_token(const JoinTokenArguments& arguments, Printer& out) {
  const auto ttl = config::parse_duration(arguments.ttl);
  if (!ttl) return failure(ttl.error(), "--ttl").exits_with(kExitUsage);
  JoinToken token{.authority = {}, .id = random_hex(8), .secret = random_hex(32)};
  const api::NewJoinToken wanted{token.id, Digest::of(token.secret).hex(), arguments.uses,
                                 *ttl / std::chrono::seconds(1), arguments.replace};
  const auto made = call_for_tokens(arguments, api::kCredentials.add_join_token({}, wanted));
  if (!made) return failure(made.error(), kWhat);
  token.authority = made->authority;
  out.emit(value_of(PrintedJoinToken{token.id, token.str()}, token.str() + "\n"));
  if (!made->install.empty()) print_install_command(made->install, token);
  return kExitOk;
}

Outcome list_join_tokens(const JoinTokenArguments& arguments) {
  const auto found = call_for_tokens(arguments, api::kCredentials.list_join_tokens());
  if (!found) return failure(found.error(), kWhat);
  const std::int64_t now = system_clock().wall().time_since_epoch() / std::chrono::seconds(1);
  Rows rows{{"id", "uses left", "expires in", "replaces", "problem"}};
  for (const api::JoinTokenList::Token& token : found->tokens)
    rows.push_back({token.id, std::to_string(token.uses),
                    human_duration(static_cast<double>(std::max<std::int64_t>(token.until - now, 0))),
                    token.replaces ? "yes" : "no", token.problem});
  return value_of(*found, found->tokens.empty() ? "No join tokens\n" : format_table(rows));
}

Outcome revoke_join_token(const JoinTokenArguments& arguments) {
  const auto gone = call_for_tokens(arguments, api::kCredentials.revoke_join_token({arguments.revoked}));
  if (!gone && gone.error().code == Code::kNotFound)
    return failure(
        {Code::kNotFound, fmt::format("join token {} not found; list tokens with --list", arguments.revoked)}, kWhat);
  if (!gone) return failure(gone.error(), kWhat);
  return Value{fmt::format("Revoked token {}; enrolled agents are not affected\n", arguments.revoked)};
}

Outcome manage_join_tokens(const JoinTokenArguments& arguments, Printer& out) {
  if (arguments.list) return list_join_tokens(arguments);
  return arguments.revoked.empty() ? make_join_token(arguments, out) : revoke_join_token(arguments);
}

}  // namespace

Commands cert_token_commands() {
  return {command<manage_join_tokens, JoinTokenArguments>(
      "cert token", "Create, list or revoke agent join tokens",
      "Example:\n  kraken cert token --agents --ttl 1h --uses 500\n"
      "  KRAKEN_TOKEN=K1... kraken agent --join 10.0.0.1:5000\n\n"
      "Run this on a node, or with a certificate from `kraken cert issue client` (KRAKEN_CA, KRAKEN_CERT).\n"
      "The token is shown only once. If you lose it, create another.\n"
      "If the node has install.package, the command that installs an agent follows on standard error.")};
}

}  // namespace kraken::tools
