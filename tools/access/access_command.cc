// kraken explain access: why somebody may do something.

#include "config/load.h"
#include "src/registry/auth/explain.h"
#include "tools/access/rights.h"
#include "tools/command.h"
#include "tools/host_config.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

struct AccessArguments {
  std::string file;
  std::string subject;
  std::string repository;
  std::string verb;
  std::string host;
  std::vector<std::string> groups;

  void declare(Options& options) {
    options.add("--as", subject, arg::text("SUBJECT"), "Subject to check: user:NAME, robot:NAME, agent:LABEL or anyone")
        .required();
    options.add("--group", groups, arg::text("GROUP"), "A group from the subject's issuer; may be repeated");
    options.add("--repository", repository, arg::kImage, "Repository name, such as team/app").required();
    options
        .add("--verb", verb, arg::choice("VERB", "list,pull,push,overwrite,delete,preheat,admin"),
             "Permission to check")
        .required();
    options.add("-c,--config", file, arg::kFile,
                "Read the rules from this node configuration file instead of a running node");
    options.host(host, "Query this node (HOST[:ADMIN_PORT]), which includes rules from `kraken grant`");
  }
};

Outcome verdict_of(const std::vector<std::string>& lines, bool is_allowed) {
  std::string text;
  for (const std::string& line : lines) text += quote_node(line) + "\n";
  return {Value{text}, is_allowed ? kExitOk : kExitFailed};
}

/// A node judges by its configuration, and by the cluster's own users and rights.
Outcome explain_by_node(const AccessArguments& arguments) {
  const auto answer = AdminSession(arguments.host)
                          .call(api::kPermissions.explain({arguments.subject, arguments.repository, arguments.verb}));
  return answer ? verdict_of(answer->lines, answer->allowed) : failure(answer.error(), "explain access");
}

Outcome explain_access(AccessArguments arguments) {
  for (const std::string& group : arguments.groups)
    arguments.subject += (group.starts_with("group:") ? " " : " group:") + access::escape_name(group);
  if (!arguments.host.empty() || arguments.file.empty()) return explain_by_node(arguments);
  config::LoadOptions options = service_options(arguments.file);
  const auto loaded = config::load_node(options);
  if (!loaded) return bad_configuration(loaded.error());
  if (!loaded->config.access.is_on())
    return Value{fmt::format("yes: authentication is disabled in {}, so all requests are allowed\n", arguments.file)};
  const auto& configured = loaded->config.access.rules;
  const auto rules = access::Rules::make(configured.empty() ? access::rules_of_new_cluster() : configured, {},
                                         loaded->config.access.issuers);
  if (!rules) return bad_configuration(rules.error());
  const access::Explanation found =
      access::explain(*rules, arguments.subject, *access::verb_of(arguments.verb), arguments.repository);
  return verdict_of(found.lines, found.is_allowed);
}

}  // namespace

Commands explain_access_commands() {
  return {command<explain_access, AccessArguments>(
      "explain access", "Show the rule that allows an action, or the closest rule if it is denied",
      "Example:\n"
      "  kraken explain access --as user:alice --repository team-a/app --verb push\n\n"
      "Exits with 1 if the action is denied.")};
}

}  // namespace kraken::tools
