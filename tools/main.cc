// `kraken`: one binary, one subcommand a job.

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <exception>
#include <sstream>
#include <system_error>

#include <CLI/CLI.hpp>

#include "config/values.h"
#include "src/base/build_info.h"
#include "tools/command.h"
#include "tools/access/credential_helper.h"
#include "tools/conventions.h"
#include "tools/image_names.h"
#include "tools/output.h"
#include "tools/secret_arguments.h"

namespace {

constexpr const char* kFooter = R"(Start here:
  kraken serve                         Try it on this machine
  kraken node  --config node.yaml      Run a cluster node
  kraken agent --config agent.yaml     Run an agent on each host that pulls images
  kraken status                        Show cluster health

Exit codes:
  0    success
  1    the operation failed
  2    invalid arguments
  3    invalid configuration
  4    server unreachable, no quorum, or requests keep failing; retry later
  5    not found
  6    corrupt data
  8    partly done: some hosts, images or attachments were left out
  9    a conditional write lost against another change
  70   disk failure in a running node; the node can be restarted
  141  standard output was closed (broken pipe))";

/// A file that a descriptor below three is opened for would get what is printed.
void open_standard_descriptors() {
  for (int fd = 0; fd < 3; ++fd) {
    if (::fcntl(fd, F_GETFD) == -1 && ::open("/dev/null", O_RDWR) != fd) return;
  }
}

int end_output(int code) {
  if (std::fflush(stdout) == 0 || errno == EPIPE) return code;
  std::fprintf(stderr, "kraken: standard output cannot be written: %s\n", std::generic_category().message(errno).c_str());
  return code == kraken::tools::kExitOk ? int{kraken::tools::kExitFailed} : code;
}

/// CLI11's sentence, or, where the first word is no subcommand, the one that was probably meant.
std::string explain_usage(CLI::App& app, const CLI::ParseError& error, const std::string& first) {
  if (first.empty()) return "missing subcommand; see `kraken --help`";
  const auto commands = app.get_subcommands([](const CLI::App*) { return true; });
  std::string nearest;
  std::size_t best = first.size() / 2 + 1;
  for (const CLI::App* command : commands) {
    const std::size_t distance = kraken::config::edit_distance(first, command->get_name());
    if (distance == 0) {
      std::string usage = command->get_name();
      for (const CLI::App* below : command->get_subcommands()) usage += " " + below->get_name();
      return fmt::format("{}; see `kraken {} --help`", error.what(), usage);
    }
    if (distance < best) {
      best = distance;
      nearest = command->get_name();
    }
  }
  if (first.starts_with("-")) return fmt::format("{}; see `kraken --help`", error.what());
  if (nearest.empty()) return fmt::format("unknown subcommand {}; see `kraken --help`", first);
  return fmt::format("unknown subcommand {}; did you mean `kraken {}`?", first, nearest);
}

/// Scripts read the second word as the version.
std::string version_line() { return fmt::format("kraken {} (commit {})", kraken::build_version(), kraken::build_commit()); }

/// Moves aliases to the description: scripts read the first word of each line as the subcommand's name.
class HelpFormatter final : public CLI::Formatter {
 public:
  std::string make_subcommand(const CLI::App* command) const override {
    std::string line = fmt::format("  {:<{}} {}", command->get_name(), get_column_width() - 3, command->get_description());
    for (const std::string& alias : command->get_aliases()) line += fmt::format(" (alias: {})", alias);
    return line + "\n";
  }

  /// One section, in which only subcommands are indented by two spaces.
  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode mode) const override {
    if (app->get_parent() != nullptr || mode == CLI::AppFormatMode::All) return CLI::Formatter::make_subcommands(app, mode);
    std::string text = "\nSubcommands:\n", group;
    for (const CLI::App* command : app->get_subcommands([](const CLI::App*) { return true; })) {
      if (std::exchange(group, command->get_group()) != command->get_group()) text += fmt::format(" [{}]\n", group);
      text += make_subcommand(command);
    }
    return text;
  }
};

int parse_and_run(int argc, char** argv) {
  using namespace kraken::tools;
  CLI::App app("Run and manage a highly available peer-to-peer container registry", "kraken");
  app.formatter(std::make_shared<HelpFormatter>());
  app.footer(kFooter);
  app.require_subcommand(1);
  app.set_version_flag("--version", version_line());
  app.set_help_all_flag("--help-all", "Print help for all subcommands");
  Invocation invocation;
  add_commands(app, invocation);
  CLI::App* version = add_command(app, "version", "Print the version and commit of this binary", kOtherGroup);
  version->callback([&invocation] {
    invocation.run = [] {
      fmt::print("{}\n", version_line());
      return int{kExitOk};
    };
  });
  apply_conventions(app, invocation);
  std::vector<std::string> words = repair_words(rewrite_words(std::vector<std::string>(argv + 1, argv + argc), "coh"));
  hide_secret_arguments(std::span(argv, static_cast<std::size_t>(argc)));
  const std::string first = words.empty() ? "" : words.front();
  std::reverse(words.begin(), words.end());  // CLI11 takes them from the back
  try {
    app.parse(std::move(words));
  } catch (const CLI::ParseError& e) {
    if (e.get_exit_code() == 0) {  // help and version
      std::ostringstream text;
      app.exit(e, text);
      fmt::print("{}", text.str());
      return kExitOk;
    }
    if (const CLI::App& chosen = chosen_command(app); chosen.get_parent() != nullptr && chosen.get_require_subcommand_min() > 0)
      fmt::print(stderr, "{}\n", chosen.help("kraken"));
    fmt::print(stderr, "kraken: {}\n", explain_usage(app, e, first));
    return kExitUsage;
  }
  translate_image_names(chosen_command(app));
  return run_command(invocation);
}

}  // namespace

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  open_standard_descriptors();
  kraken::tools::escape_output();
  // What is said here must not throw again.
  try {
    if (argc > 0 && std::string_view(argv[0]).ends_with("docker-credential-kraken")) return end_output(kraken::tools::run_credential_helper(argc > 1 ? argv[1] : ""));
    return end_output(parse_and_run(argc, argv));
  } catch (const std::system_error& e) {  // of fmt::print, for one
    if (e.code() == std::errc::broken_pipe) return kraken::tools::kExitClosedPipe;
    std::fprintf(stderr, "kraken: %s\n", e.what());
  } catch (const std::exception& e) {
    std::fprintf(stderr, "kraken: %s; this is a bug, please report it with the command line\n", e.what());
  }
  return kraken::tools::kExitFailed;
}
