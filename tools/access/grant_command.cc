// kraken grant, kraken revoke: who may do what with which repositories.

#include <CLI/CLI.hpp>

#include "tools/access/rights.h"
#include "tools/command.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

struct Words {
  std::string host;
  std::string to;
  std::string may;
  std::vector<std::string> repositories;
};

int list(const Words& words, Output output) {
  const auto answer = AdminSession(words.host).call(api::kPermissions.list());
  if (!answer) return report(answer.error(), "grant");
  if (output == Output::kJson) {
    fmt::print("{}\n", json_list(message_text(*answer), "rules"));
    return kExitOk;
  }
  std::vector<std::vector<std::string>> rows{{"SUBJECT", "PERMISSIONS", "REPOSITORIES"}};
  for (const auto& rule : answer->rules)
    rows.push_back({rule.to, fmt::to_string(fmt::join(rule.may, ",")), rule.repositories});
  fmt::print("{}", format_table(rows));
  return kExitOk;
}

int change(const Words& words, const auto& route, std::string_view verb) {
  const std::string may = words.may == "all" ? "" : words.may;
  int first_failure = kExitOk;  // a failure must not leave the other patterns untouched
  for (const std::string& repositories : words.repositories) {
    const int code = change_rights(words.host, route({words.to, repositories, may}),
                                   fmt::format("{}: {} {} on {}", words.to, verb, words.may, repositories));
    if (first_failure == kExitOk) first_failure = code;
  }
  return first_failure;
}

CLI::App* add_words(CLI::App* command, const std::shared_ptr<Words>& words) {
  command->add_option("to", words->to,
                      "Subject: user:NAME, robot:NAME, agent:LABEL, group:NAME, group:users, group:agents or anyone");
  command->add_option("may", words->may,
                      "Comma-separated permissions: list, pull, push, overwrite, delete, preheat, admin");
  command
      ->add_option("repositories", words->repositories,
                   "Repository patterns: `*` matches one path component, `**` any number")
      ->type_name(kImageName);
  add_host_option(*command, words->host);
  return command;
}

}  // namespace

void add_grant(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command =
      add_words(add_command(app, "grant", "Grant permissions on repositories, or list grants if given no arguments",
                            kAccessGroup),
                words);
  add_output_option(*command, invocation);
  command->footer(
      "Examples:\n  kraken grant user:alice push,overwrite 'team-a/**'\n  kraken grant group:agents pull '**'\n  "
      "kraken "
      "grant");
  command->callback([&invocation, words] {
    if (!words->to.empty() && words->repositories.empty())
      throw CLI::ValidationError("grant", "specify a subject, permissions and repositories");
    invocation.run = [&invocation, words] {
      return words->to.empty() ? list(*words, invocation.output) : change(*words, api::kPermissions.grant, "granted");
    };
  });
}

void add_revoke(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command =
      add_words(add_command(app, "revoke", "Revoke permissions granted with `kraken grant`", kAccessGroup), words);
  for (const char* name : {"to", "may", "repositories"}) command->get_option(name)->required();
  command->footer(
      "Examples:\n  kraken revoke user:alice overwrite 'team-a/**'\n  kraken revoke user:alice all 'team-a/**'");
  command->callback([&invocation, words] {
    invocation.run = [words] { return change(*words, api::kPermissions.revoke, "revoked"); };
  });
}

}  // namespace kraken::tools
