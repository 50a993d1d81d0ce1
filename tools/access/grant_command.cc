// kraken grant, kraken revoke: who may do what with which repositories.

#include "src/base/json_fields.h"
#include "tools/access/rights.h"
#include "tools/command.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

struct RightArguments {
  std::string host, to, may;
  std::vector<std::string> repositories;

  std::vector<Option> declare_right(Options& options) {
    const std::vector<Option> positionals{
        options.add("to", to, arg::kText,
                    "Subject: user:NAME, robot:NAME, agent:LABEL, group:NAME, group:users, group:agents or anyone"),
        options.add("may", may, arg::kText,
                    "Comma-separated permissions: list, pull, push, overwrite, delete, preheat, admin"),
        options.add("repositories", repositories, arg::kImage,
                    "Repository patterns: `*` matches one path component, `**` any number")};
    options.host(host);
    return positionals;
  }
};

struct GrantArguments : RightArguments {
  void declare(Options& options) {
    declare_right(options);
    options.output();
    options.refuse_if([this] { return !to.empty() && repositories.empty(); },
                      "grant: specify a subject, permissions and repositories");
  }
};

struct RevokeRightArguments : RightArguments {
  void declare(Options& options) {
    for (const Option& positional : declare_right(options)) positional.required();
  }
};

Outcome list_grants(const std::string& host) {
  auto call = api::kPermissions.list();
  call.set("files", "true");
  const auto answer = AdminSession(host).call(std::move(call));
  if (!answer) return failure(answer.error(), "grant");
  Rows rows{{"SUBJECT", "PERMISSIONS", "REPOSITORIES", "SOURCE"}};
  for (const auto& rule : answer->rules)
    rows.push_back({rule.to, fmt::to_string(fmt::join(rule.may, ",")), pod_name(rule.repositories), rule.source});
  return value_of(answer->rules, format_table(rows));
}

/// A failure does not leave the other patterns untouched. The first one gives the exit code.
Outcome change_each_pattern(const RightArguments& arguments, const auto& route, std::string_view verb, Printer& out) {
  const std::string may = arguments.may == "all" ? "" : arguments.may;
  ExitCode first_failure = kExitOk;
  for (const std::string& repositories : arguments.repositories) {
    const std::string done = fmt::format("{}: {} {} on {}", arguments.to, verb, arguments.may, pod_name(repositories));
    const ExitCode code = out.conclude(change_rights(arguments.host, route({arguments.to, repositories, may}), done));
    if (first_failure == kExitOk) first_failure = code;
  }
  return first_failure;
}

Outcome grant_right(const RightArguments& arguments, Printer& out) {
  if (arguments.to.empty()) return list_grants(arguments.host);
  return change_each_pattern(arguments, api::kPermissions.grant, "granted", out);
}

Outcome revoke_right(const RightArguments& arguments, Printer& out) {
  return change_each_pattern(arguments, api::kPermissions.revoke, "revoked", out);
}

}  // namespace

Commands grant_commands() {
  return {command<grant_right, GrantArguments>(
              "grant", "Grant permissions on repositories, or list grants if given no arguments",
              "Examples:\n  kraken grant user:alice push,overwrite 'team-a/**'\n"
              "  kraken grant group:agents pull '**'\n  kraken grant"),
          command<revoke_right, RevokeRightArguments>("revoke", "Revoke permissions granted with `kraken grant`",
                                                      "Examples:\n  kraken revoke user:alice overwrite 'team-a/**'\n"
                                                      "  kraken revoke user:alice all 'team-a/**'")};
}

}  // namespace kraken::tools
