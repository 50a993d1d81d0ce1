// kraken help CODE: what a problem code means, and what to do.

#include <CLI/CLI.hpp>

#include "src/node/health/problems.h"
#include "tools/diagnose/commands.h"

namespace kraken::tools {
namespace {

int explain_code(const CLI::App& app, const std::vector<std::string>& words) {
  const std::string code = words.empty() ? "" : words.front();
  if (code.empty()) {
    std::vector<std::vector<std::string>> rows{{"CODE", "SEVERITY", "MEANING"}};
    for (const admin::ProblemKind& kind : admin::problem_kinds())
      rows.push_back({std::string(kind.code), std::string(kind.severity), std::string(kind.meaning)});
    fmt::print("{}\n`kraken help CODE` gives the remedy. `kraken --help` lists the commands.\n", format_table(rows));
    return kExitOk;
  }
  const admin::ProblemKind& kind = admin::problem_kind(code);
  const CLI::App* command = &app;
  std::string parents;
  for (const std::string& word : words) {
    const auto below = command->get_subcommands([&](const CLI::App* one) { return one->check_name(word); });
    if (below.empty()) continue;
    parents += (parents.empty() ? "" : " ") + command->get_name();
    command = below.front();
  }
  if (command != &app && (kind.code.empty() || words.size() > 1)) {
    fmt::print("{}", command->help(parents));
    return kExitOk;
  }
  if (kind.code.empty())
    return report(
        {Code::kNotFound,
         fmt::format("{} is neither a problem code nor a command; see `kraken help` and `kraken --help`", code)});
  fmt::print("{} ({}): {}\n{}\n", kind.code, kind.severity, kind.meaning, kind.remedy);
  if (command != &app) fmt::print("\nFor the command, see `kraken {} --help`.\n", code);
  return kExitOk;
}

}  // namespace

void add_help(CLI::App& app, Invocation& invocation) {
  auto code = std::make_shared<std::vector<std::string>>();
  CLI::App* command =
      add_command(app, "help", "Explain a command, or a problem code from `kraken status` or an alert", kMonitorGroup);
  command->add_option("code", *code, "Problem code or command (default: list all codes)");
  command->footer("Example:\n  kraken help port_closed\n\nExits with 5 for an unknown code.");
  command->callback([&app, &invocation, code] { invocation.run = [&app, code] { return explain_code(app, *code); }; });
}

}  // namespace kraken::tools
