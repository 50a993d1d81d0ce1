#pragma once
// The declaration of a command. README.md has an example. Threads: main.

#include <memory>
#include <string>
#include <type_traits>
#include <vector>

#include "src/base/human.h"
#include "tools/options.h"
#include "tools/outcome.h"
#include "tools/printer.h"
#include "tools/text.h"

namespace kraken::tools {

class AdminSession;
class CommandLine;

/// What a command's function may take as parameters, beside its arguments.
struct CommandContext {
  Printer& out;
  AdminSession* cluster;  // It is null unless the function takes it.
  const CommandLine& command_line;
};

/// The arguments of one command, with the function that uses them.
class Runnable {
 public:
  virtual ~Runnable() = default;
  virtual void declare(Options& options) = 0;
  virtual Outcome run(const CommandContext& context) = 0;
};

struct Command {
  std::string_view path;  // It is "gc free", for example. The command "gc" must precede it.
  std::string_view help;
  std::string_view footer;  // Without one, the command has its parent's.
  std::unique_ptr<Runnable> runnable;
  bool takes_cluster = false;
  bool needs_subcommand = false;
  std::string_view alias = {};  // `ls` and `list`, and `rm` and `remove`, are aliases without this.

  Command also_named(std::string_view name) && {
    alias = name;
    return std::move(*this);
  }
};

struct NoArguments {
  void declare(Options& /*options*/) {}
};

template <auto function, class Arguments>
class BoundFunction final : public Runnable {
 public:
  void declare(Options& options) override { arguments_.declare(options); }
  Outcome run(const CommandContext& context) override { return call(function, context); }

 private:
  template <class... Parameters>
  Outcome call(Outcome (*callee)(Parameters...), [[maybe_unused]] const CommandContext& context) {
    return callee(supply<std::remove_cvref_t<Parameters>>(context)...);
  }

  template <class T>
  auto& supply([[maybe_unused]] const CommandContext& context) {
    if constexpr (std::is_same_v<T, Printer>) {
      return context.out;
    } else if constexpr (std::is_same_v<T, AdminSession>) {
      return *context.cluster;
    } else if constexpr (std::is_same_v<T, CommandLine>) {
      return context.command_line;
    } else {
      return arguments_;
    }
  }

  Arguments arguments_{};
};

template <class... Parameters>
constexpr bool has_cluster_parameter(Outcome (* /*function*/)(Parameters...)) {
  return (std::is_same_v<std::remove_cvref_t<Parameters>, AdminSession> || ...);
}

/// `Arguments` has a member `void declare(Options&)`. `function` returns an Outcome, and takes those of these that it
/// needs: its arguments; a Printer, to emit a stream of values; an AdminSession, which gives the command --host and
/// --output; and the CommandLine.
template <auto function, class Arguments = NoArguments>
Command command(std::string_view path, std::string_view help, std::string_view footer = {}) {
  return {path, help, footer, std::unique_ptr<Runnable>(new BoundFunction<function, Arguments>()),
          has_cluster_parameter(function)};
}

inline Outcome lacks_subcommand() { return kExitUsage; }

/// Declares a command that only holds subcommands. Its options count as the subcommand's options of the same name.
template <class Arguments = NoArguments>
Command command_group(std::string_view path, std::string_view help, std::string_view footer = {}) {
  Command group = command<lacks_subcommand, Arguments>(path, help, footer);
  group.needs_subcommand = true;
  return group;
}

/// The commands of one file, in the order of the help.
struct Commands {
  template <class... Each>
  Commands(Command first, Each... others) {
    all.push_back(std::move(first));
    (all.push_back(std::move(others)), ...);
  }

  std::vector<Command> all;
};

/// A heading of `kraken --help`, with its commands and their subcommands.
struct HelpSection {
  std::string_view heading;
  std::vector<Commands (*)()> lists;
};

/// commands.cc lists them.
std::vector<HelpSection> help_sections();

}  // namespace kraken::tools
