#pragma once
// The one place that prints a command's values, as text or as JSON. Threads: one at a time.

#include <cstdint>
#include <string>

#include "tools/outcome.h"

namespace kraken::tools {

enum class Output : std::uint8_t {
  kText,
  kJson,
  kLines,  // A client without JSON of its own answers --json with its lines and its exit code, as kraken.result/1.
};

class Printer {
 public:
  explicit Printer(Output format) : format_(format) {}

  /// Prints one value of a stream. A reader that follows it also needs flush_output.
  void emit(const Value& value);
  /// Emits a value that has no JSON.
  template <class... Args>
  void print(fmt::format_string<Args...> pattern, Args&&... args) {
    emit({fmt::format(pattern, std::forward<Args>(args)...)});
  }
  /// Emits the value. On a terminal, its text replaces what the screen shows.
  void redraw(const Value& value);
  /// Writes a line to standard error, in the text format only.
  void progress(std::string_view line) const;

  /// Prints the outcome of a command, or of one of its steps, and returns its exit code.
  ExitCode conclude(const Outcome& outcome);
  /// Prints what had to wait for the exit code.
  void finish(ExitCode code);

  /// A command needs this only if the format changes what it reads.
  Output format() const { return format_; }

 private:
  const Output format_;
  std::string lines_;  // They are collected for Output::kLines.
};

/// Writes "kraken: <what>: <detail>" to standard error. An error that ends a command is returned instead.
void report(const Error& error, std::string_view what = {});

/// Passes on what was printed so far. It throws as fmt::print does, which ends the command (main.cc).
void flush_output();

}  // namespace kraken::tools
