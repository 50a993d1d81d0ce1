#pragma once
// Parses the command line by the declarations of all commands, and runs the chosen one. Only this class and the
// generator of the manual use CLI11. Threads: main.

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/command.h"

namespace CLI {
class App;
}

namespace kraken::tools {

/// Scripts read its second word as the version.
std::string version_line();

class CommandLine {
 public:
  /// Every help text passes through this.
  using Wording = std::string (*)(std::string_view help);

  explicit CommandLine(Wording wording = [](std::string_view help) { return std::string(help); });
  ~CommandLine();

  /// Returns an exit code if nothing is left to run, because it has printed the help or a usage error. Call it once.
  std::optional<ExitCode> parse(std::vector<std::string> words);
  /// Runs the command, and prints its outcome. REQUIRES: `parse` has returned no exit code.
  ExitCode run();

  /// Returns the help of the innermost command that the words name, skipping those that name none. No words name the
  /// program.
  std::optional<std::string> help_of(const std::vector<std::string>& words) const;
  const CLI::App& tree() const { return *root_; }

 private:
  void add(Command declaration, std::string_view heading, Wording wording);
  DeclaredCommand* find(const CLI::App* app) const;

  std::vector<std::unique_ptr<DeclaredCommand>> commands_;
  std::unique_ptr<CLI::App> root_;  // It refers to the members of `commands_`.
  DeclaredCommand* chosen_ = nullptr;
};

}  // namespace kraken::tools
