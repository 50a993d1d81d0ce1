#pragma once
// How a command declares what users may type. A member's type gives its parser and its name in the help; text also
// names one of the types in `arg`. Nothing depends on the wording of a help text. Threads: main.

#include <chrono>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/error.h"

namespace CLI {
class Option;
}

namespace kraken::tools {

namespace arg {

/// What a piece of text stands for, where the parser acts on that.
enum class Meaning : std::uint8_t {
  kNone,
  kExistingFile,
  kExistingDirectory,
  kServer,    // The command is a client of this process, so it also takes --ca and --json.
  kPodImage,  // A name that begins with a registry's host is replaced by the one that the cluster stores.
};

/// The type of an argument that is kept as text.
struct Type {
  std::string_view name;          // The help shows it in place of the value.
  std::string_view choices = {};  // They are separated by commas. Without any, every value is accepted.
  Meaning meaning = Meaning::kNone;
  Result<> (*check)(const std::string& value) = nullptr;
};

constexpr Type text(std::string_view name) { return {.name = name}; }
constexpr Type choice(std::string_view name, std::string_view choices) { return {.name = name, .choices = choices}; }

inline constexpr Type kText = text("TEXT");
inline constexpr Type kFile = text("FILE");
inline constexpr Type kDirectory = text("DIR");
inline constexpr Type kHost = text("HOST");
inline constexpr Type kPattern = text("PATTERN");
/// The node parses it, or the command does.
inline constexpr Type kPeriod = text("DURATION");
inline constexpr Type kExistingDirectory{.name = "DIR", .meaning = Meaning::kExistingDirectory};
inline constexpr Type kServer{.name = "HOST", .meaning = Meaning::kServer};
/// It names a repository, an image, or a pattern of them.
inline constexpr Type kImage{.name = "NAME", .meaning = Meaning::kPodImage};

}  // namespace arg

/// The parser's record of one command (command_line.cc).
struct DeclaredCommand;

/// An option that has just been declared. Other options are named as in the help: "--all", or "layout".
class Option {
 public:
  Option(DeclaredCommand& owner, CLI::Option& option) : owner_(&owner), option_(&option) {}

  Option required() const;
  /// The help shows the member's present value.
  Option shows_default() const;
  Option named(const std::string& value_name) const;
  /// `T` is int, unsigned or double.
  template <class T>
  Option range(T min, T max) const;
  Option needs(const std::string& other) const;
  /// REQUIRES: `other` has been declared.
  Option excludes(const std::string& other) const;
  Option environment(const std::string& variable) const;
  /// The help lists the option under this heading.
  Option under(const std::string& heading) const;
  /// A list takes one value each time that the option is given, and leaves the next word alone.
  Option one_at_a_time() const;
  Option comma_separated() const;
  /// The option may be given without its value. `is_given` tells whether it was given at all.
  Option value_is_optional(bool& is_given) const;

 private:
  DeclaredCommand* owner_;
  CLI::Option* option_;
};

/// The help of one action of a command whose first argument chooses among several.
struct ActionHelp {
  std::string_view action, usage, text;
  std::string_view options;  // They are separated by spaces.
};

/// `names` is a list such as "-c,--config". A name without a dash is that of a positional argument. The members must
/// outlive the parser, as those of a command's arguments do.
class Options {
 public:
  explicit Options(DeclaredCommand& owner) : owner_(owner) {}

  Option add(const std::string& names, bool& flag, std::string_view help);
  Option add(const std::string& names, std::string& text, const arg::Type& type, std::string_view help);
  Option add(const std::string& names, std::vector<std::string>& list, const arg::Type& type, std::string_view help);
  Option add(const std::string& names, std::uint16_t& port, std::string_view help);
  /// A bare number counts seconds, and a unit may follow it.
  Option add(const std::string& names, std::chrono::seconds& period, std::string_view help);
  Option add(const std::string& names, std::chrono::duration<double>& period, std::string_view help);
  /// command_line.cc instantiates this for each type of number.
  template <class Number>
  Option add(const std::string& names, Number& number, std::string_view help);

  /// Declares --host, which find_asked resolves. It stays empty unless it is given.
  Option host(std::string& address, std::string_view help = "Connect to this node (HOST[:ADMIN_PORT])");
  /// Declares --output and --json, for a command whose values have JSON.
  void output();

  /// Ends the command as a usage error if `is_wrong` holds for the parsed arguments.
  void refuse_if(std::function<bool()> is_wrong, std::string why);
  /// `COMMAND ACTION --help` shows only that action, where ACTION is the value of the positional `argument`.
  void help_by_action(const std::string& argument, std::span<const ActionHelp> actions);

 private:
  DeclaredCommand& owner_;
};

}  // namespace kraken::tools
