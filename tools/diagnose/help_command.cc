// kraken help CODE: what a problem code means, and what to do.

#include <CLI/CLI.hpp>

#include "src/admin/health/problems.h"
#include "tools/diagnose/commands.h"

namespace kraken::tools {
namespace {

int explain_code(const std::string& code) {
  if (code.empty()) {
    std::vector<std::vector<std::string>> rows{{"CODE", "SEVERITY", "MEANING"}};
    for (const admin::ProblemKind& kind : admin::problem_kinds())
      rows.push_back({std::string(kind.code), std::string(kind.severity), std::string(kind.meaning)});
    fmt::print("{}\n`kraken help CODE` gives the remedy. `kraken --help` lists the commands.\n", format_table(rows));
    return kExitOk;
  }
  const admin::ProblemKind& kind = admin::problem_kind(code);
  if (kind.code.empty())
    return report(
        {Code::kNotFound,
         fmt::format("{0} is not a problem code; `kraken help` lists them. For a command, use `kraken {0} --help`",
                     code)});
  fmt::print("{} ({}): {}\n{}\n", kind.code, kind.severity, kind.meaning, kind.remedy);
  return kExitOk;
}

}  // namespace

void add_help(CLI::App& app, Invocation& invocation) {
  auto code = std::make_shared<std::string>();
  CLI::App* command =
      add_command(app, "help", "Explain a problem code from `kraken status` or an alert", kMonitorGroup);
  command->add_option("code", *code, "Problem code (default: list all)");
  command->footer("Example:\n  kraken help port_closed\n\nExits with 5 for an unknown code.");
  command->callback([&invocation, code] { invocation.run = [code] { return explain_code(*code); }; });
}

}  // namespace kraken::tools
