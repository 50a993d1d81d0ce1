// kraken help: the commands, or what a problem code means and what to do.

#include "src/base/problem_kinds.h"
#include "tools/command.h"
#include "tools/command_line.h"

namespace kraken::tools {
namespace {

struct HelpArguments {
  std::vector<std::string> words;

  void declare(Options& options) {
    options.add("code", words, arg::kText,
                "Command, problem code, or `problems` to list the codes (default: list the commands)");
  }
};

Value list_problem_kinds() {
  Rows rows{{"CODE", "SEVERITY", "MEANING"}};
  for (const ProblemKind& kind : problem_kinds())
    rows.push_back({std::string(kind.code), std::string(kind.severity), std::string(kind.meaning)});
  return {format_table(rows) + "\n`kraken help CODE` gives the remedy.\n"};
}

Outcome explain_code(const HelpArguments& arguments, const CommandLine& command_line) {
  if (arguments.words.empty()) return Value{command_line.help_of({}).value_or("")};
  const std::string& code = arguments.words.front();
  if (code == "problems") return list_problem_kinds();
  const ProblemKind& kind = find_problem_kind(code);
  const std::optional<std::string> help = command_line.help_of(arguments.words);
  if (help && (kind.code.empty() || arguments.words.size() > 1)) return Value{*help};
  if (kind.code.empty())
    return fail(Code::kNotFound,
                "{} is neither a problem code nor a command; see `kraken help problems` and `kraken help`", code);
  std::string text = fmt::format("{} ({}): {}\n{}\n", kind.code, kind.severity, kind.meaning, kind.remedy);
  if (help) append_to(text, "\nFor the command, see `kraken {} --help`.\n", code);
  return Value{text};
}

}  // namespace

Commands help_commands() {
  return {command<explain_code, HelpArguments>(
      "help", "List the commands, or explain one, or a problem code from `kraken status` or an alert",
      "Examples:\n  kraken help tag\n  kraken help port_closed\n\nExits with 5 for an unknown code.")};
}

}  // namespace kraken::tools
