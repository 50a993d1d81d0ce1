// kraken manual, completion and version. The first two are generated from the parser's tree.

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <set>

#include "src/base/assert.h"
#include "src/base/build_info.h"
#include "tools/command.h"
#include "tools/command_line.h"

namespace kraken::tools {
namespace {

std::vector<const CLI::App*> commands_of(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App*) { return true; });
}

/// Text for troff: no character of it is an instruction, and its lines stay lines.
std::string roff(std::string_view text) {
  std::string out;
  bool begins = true;
  for (const char c : text) {
    if (begins && (c == '.' || c == '\'')) out += "\\&";
    if (c == '\\') {
      out += "\\e";
    } else if (c == '-') {
      out += "\\-";
    } else {
      out += c;
    }
    begins = c == '\n';
  }
  return out;
}

/// Returns what the help shows in place of the option's value, such as FILE.
std::string value_name(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  return type.substr(0, type.find(':'));
}

/// The values that an option accepts, joined by `separator`; empty if it accepts any.
std::string choices_of(const CLI::Option& option, std::string_view separator) {
  const std::string type = option.get_type_name();
  const std::size_t open = type.find('{');
  const std::size_t close = type.find('}', open);
  if (open == std::string::npos || close == std::string::npos) return "";
  std::string choices;
  for (const char c : type.substr(open + 1, close - open - 1))
    choices += c == ',' ? separator : std::string_view(&c, 1);
  return choices;
}

bool takes_value(const CLI::Option& option) { return option.get_items_expected_max() > 0; }

/// All but the hidden ones and those for help, which every command has.
std::vector<const CLI::Option*> options_of(const CLI::App& app) {
  return app.get_options([&app](const CLI::Option* option) {
    return !option->get_group().empty() && option != app.get_help_ptr() && option != app.get_help_all_ptr();
  });
}

void print_options(const CLI::App& app, Printer& out) {
  for (const CLI::Option* option : options_of(app)) {
    out.print(".TP\n.B {}{}\n{}{}\n", roff(option->get_name(false, true)),
              takes_value(*option) && option->nonpositional() ? " \\fI" + roff(value_name(*option)) + "\\fR" : "",
              roff(option->get_description()),
              option->get_default_str().empty() ? "" : roff(fmt::format(" (default: {})", option->get_default_str())));
  }
}

void print_verbatim(std::string_view text, Printer& out) { out.print(".PP\n.nf\n{}\n.fi\n", roff(text)); }

/// `name` and all below it. A footer that a command has from the one above is not said twice.
void print_command(const CLI::App& app, const std::string& name, const std::string& footer_above, Printer& out) {
  out.print(".SS {}\n{}.\n", roff(name), roff(app.get_description()));
  print_options(app, out);
  if (!app.get_footer().empty() && app.get_footer() != footer_above) print_verbatim(app.get_footer(), out);
  for (const CLI::App* below : commands_of(app))
    print_command(*below, name + " " + below->get_name(), app.get_footer(), out);
}

constexpr const char* kFiles = R"(.SH FILES
.TP
.I /etc/kraken/node.yaml
Configuration of the kraken\-node service. See /usr/share/doc/kraken/examples/node.yaml for an example.
.TP
.I /etc/kraken/agent.yaml
Configuration of the kraken\-agent service.
.TP
.I /var/lib/kraken
Data directory: a node's metadata and blobs, and an agent's cache.
.SH SEE ALSO
.BR skopeo (1),
.BR systemctl (1)
)";

void print_troff(const CLI::App& app, Printer& out) {
  out.print(".TH KRAKEN 1 \"\" \"kraken {}\" \"Kraken\"\n.SH NAME\nkraken \\- {}\n", build_version(),
            roff(app.get_description()));
  out.print(".SH SYNOPSIS\n.B kraken\n.I COMMAND\n[\\fIOPTION\\fR]...\n.SH DESCRIPTION\n");
  print_verbatim(app.get_footer(), out);
  out.print(".SH COMMANDS\n");
  for (const CLI::App* command : commands_of(app)) print_command(*command, command->get_name(), app.get_footer(), out);
  out.print("{}", kFiles);
}

/// One table row: the option's names, then its description, choices and default.
std::string markdown_row(const CLI::Option& option) {
  std::vector<std::string> names;
  for (const std::string& name : option.get_snames()) names.push_back("-" + name);
  for (const std::string& name : option.get_lnames()) names.push_back("--" + name);
  if (option.nonpositional() && takes_value(option)) names.back() += " " + value_name(option);
  if (option.get_positional()) names.push_back(option.get_name(true));

  std::string text = option.get_description() + ".";
  if (const std::string choices = choices_of(option, "`, `"); !choices.empty())
    text += fmt::format(" One of `{}`.", choices);
  if (!option.get_default_str().empty()) text += fmt::format(" Default: `{}`.", option.get_default_str());
  if (!option.get_envname().empty()) text += fmt::format(" Environment: `{}`.", option.get_envname());
  if (option.get_required()) text += " Required.";
  return fmt::format("| `{}` | {} |\n", fmt::join(names, "`, `"), text);
}

/// The reference as Markdown. It omits the version and commit so that it changes only when the command line does.
class Reference {
 public:
  explicit Reference(const CLI::App& app) : app_(app) {
    for (const CLI::App* command : commands_of(app)) collect(*command, "kraken " + command->get_name());
  }

  void print(Printer& out) const {
    out.print(
        "# CLI reference\n\n"
        "<!-- Generated by `kraken manual --markdown`. Do not edit. -->\n\n"
        "| Command | Description |\n|---|---|\n");
    for (const CLI::App* command : commands_of(app_))
      out.print("| [`{0}`](#kraken-{0}) | {1} |\n", command->get_name(), command->get_description());
    out.print("\n```text\n{}\n```\n", app_.get_footer());
    out.print("\n## Common options\n\nEvery command accepts `--help`. Each lists which of these it accepts too.\n{}",
              kTableHead);
    for (const auto& [row, uses] : uses_)
      if (is_common(row)) out.print("{}", row);
    for (const auto& [command, path] : commands_)
      if (!std::ranges::contains(kForInstallers, path)) print_command(*command, path, out);
    out.print("\n## Commands for installers\n\nThe deployment scripts and the Helm chart call these.\n");
    for (const std::string_view path : kForInstallers) {
      const auto found = std::ranges::find(commands_, path, &Entry::second);
      KR_ASSERT(found != commands_.end());
      print_command(*found->first, found->second, out);
    }
  }

 private:
  using Entry = std::pair<const CLI::App*, std::string>;  // with its path

  static constexpr std::string_view kForInstallers[] = {
      "kraken config zone", "kraken runtime wait", "kraken rollout next", "kraken cert init", "kraken cert ensure"};
  static constexpr std::string_view kTableHead = "\n| Argument | Description |\n|---|---|\n";
  static constexpr std::size_t kCommonUsesMin = 20;

  void collect(const CLI::App& command, const std::string& path) {
    commands_.emplace_back(&command, path);
    for (const CLI::Option* option : options_of(command)) ++uses_[markdown_row(*option)];
    for (const CLI::App* below : commands_of(command)) collect(*below, path + " " + below->get_name());
  }

  bool is_common(const std::string& row) const { return uses_.at(row) >= kCommonUsesMin; }

  /// Inherited footers are omitted.
  void print_command(const CLI::App& command, const std::string& path, Printer& out) const {
    const std::string heading(1 + static_cast<std::size_t>(std::ranges::count(path, ' ')), '#');
    out.print("\n{} {}\n\n{}.\n", heading, path, command.get_description());
    std::string rows;
    std::set<std::string> common;
    for (const CLI::Option* option : options_of(command)) {
      if (const std::string row = markdown_row(*option); is_common(row)) {
        common.insert(option->get_name());
      } else {
        rows += row;
      }
    }
    if (!options_of(command).empty()) out.print("\n```text\n{}```\n", CLI::Formatter().make_usage(&command, path));
    if (!rows.empty()) out.print("{}{}", kTableHead, rows);
    if (!common.empty()) out.print("\n[Common options](#common-options): `{}`.\n", fmt::join(common, "`, `"));
    if (!command.get_footer().empty() && command.get_footer() != command.get_parent()->get_footer())
      out.print("\n```text\n{}\n```\n", command.get_footer());
  }

  const CLI::App& app_;
  std::vector<Entry> commands_;              // each before its subcommands
  std::map<std::string, std::size_t> uses_;  // by an option's row
};

/// The lines of the three `case` statements of kCompletion.
struct Cases {
  std::string commands;  // 'kraken config check') its words name a command
  std::string values;    // 'kraken status --output') what may follow this option
  std::string words;     // 'kraken status') what may follow this command
};

void add_cases(const CLI::App& app, const std::string& path, Cases& cases) {
  std::vector<std::string> follow;
  for (const CLI::App* below : commands_of(app)) follow.push_back(below->get_name());
  for (const CLI::Option* option : options_of(app)) {
    if (option->get_lnames().empty()) continue;
    follow.push_back("--" + option->get_lnames().front());
    if (!takes_value(*option)) continue;
    std::vector<std::string> patterns;
    for (const std::string& name : option->get_lnames()) patterns.push_back(fmt::format("'{} --{}'", path, name));
    for (const std::string& name : option->get_snames()) patterns.push_back(fmt::format("'{} -{}'", path, name));
    cases.values += fmt::format("    {}) choices='{}' ;;\n", fmt::join(patterns, " | "), choices_of(*option, " "));
  }
  cases.commands += fmt::format("      '{}') command=$next ;;\n", path);
  cases.words += fmt::format("        '{}') choices='{}' ;;\n", path, fmt::join(follow, " "));
  for (const CLI::App* below : commands_of(app)) add_cases(*below, path + " " + below->get_name(), cases);
}

constexpr std::string_view kCompletion = R"(# bash completion of kraken, written by `kraken completion`.
_kraken() {{
  local command=kraken next choices= at
  for ((at = 1; at < COMP_CWORD; at++)); do
    next="$command ${{COMP_WORDS[at]}}"
    case $next in
{}    esac
  done
  case "$command ${{COMP_WORDS[COMP_CWORD - 1]}}" in
{}    *)
      case $command in
{}      esac ;;
  esac
  COMPREPLY=($(compgen -W "$choices" -- "${{COMP_WORDS[COMP_CWORD]}}"))
}}
complete -o default -F _kraken kraken
)";

/// Each word that may follow `path`, for fish.
void print_fish(const CLI::App& app, const std::string& path, Printer& out) {
  const std::string start = fmt::format("complete -c kraken -n '__kraken_at {}'", path);
  for (const CLI::App* below : commands_of(app)) out.print("{} -f -a {}\n", start, below->get_name());
  for (const CLI::Option* option : options_of(app)) {
    if (option->get_lnames().empty()) continue;
    const std::string choices = choices_of(*option, " ");
    out.print("{}{} -l {}{}\n", start, option->get_snames().empty() ? "" : " -s " + option->get_snames().front(),
              option->get_lnames().front(),
              !choices.empty()       ? fmt::format(" -x -a '{}'", choices)
              : takes_value(*option) ? " -r"
                                     : "");
  }
  for (const CLI::App* below : commands_of(app)) print_fish(*below, path + " " + below->get_name(), out);
}

std::string paths_of(const CLI::App& app, const std::string& path) {
  std::string paths = fmt::format(" '{}'", path);
  for (const CLI::App* below : commands_of(app)) paths += paths_of(*below, path + " " + below->get_name());
  return paths;
}

constexpr std::string_view kFishPath = R"(function __kraken_at
    set -l at kraken
    for word in (commandline -opc)[2..-1]
        contains -- "$at $word"{} && set at "$at $word"
    end
    test "$at" = "$argv"
end
)";

struct CompletionArguments {
  std::string shell = "bash";

  void declare(Options& options) {
    options.add("shell", shell, arg::choice("TEXT", "bash,zsh,fish"), "Shell").shows_default();
  }
};

Outcome print_completion(const CompletionArguments& arguments, const CommandLine& command_line, Printer& out) {
  const CLI::App& app = command_line.tree();
  if (arguments.shell == "fish") {
    out.print(kFishPath, paths_of(app, "kraken"));
    print_fish(app, "kraken", out);
    return kExitOk;
  }
  if (arguments.shell == "zsh") out.print("autoload -Uz compinit bashcompinit && compinit && bashcompinit\n");
  Cases cases;
  add_cases(app, "kraken", cases);
  out.print(kCompletion, cases.commands, cases.values, cases.words);
  return kExitOk;
}

struct ManualArguments {
  bool markdown = false;

  void declare(Options& options) {
    options.add("--markdown", markdown, "Print the CLI reference as Markdown instead of troff");
  }
};

Outcome print_manual(const ManualArguments& arguments, const CommandLine& command_line, Printer& out) {
  if (arguments.markdown) {
    Reference(command_line.tree()).print(out);
  } else {
    print_troff(command_line.tree(), out);
  }
  return kExitOk;
}

Outcome show_version() { return Value{version_line() + "\n"}; }

}  // namespace

Commands manual_commands() {
  return {
      command<print_manual, ManualArguments>("manual", "Print the manual page", "Example:\n  kraken manual | man -l -"),
      command<print_completion, CompletionArguments>(
          "completion", "Print the completion script for a shell",
          "Examples:\n  source <(kraken completion bash)\n  kraken completion fish | source"),
      command<show_version>("version", "Print the version and commit of this binary")};
}

}  // namespace kraken::tools
