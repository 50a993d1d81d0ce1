#pragma once
// What a command returns: a value, a failure or both, and the exit code. Threads: plain values.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/error.h"
#include "src/base/message.h"

namespace kraken::tools {

/// `kraken --help` documents these. Scripts branch on them, so they do not change. A node whose disk fails exits with
/// kExitDisk of src/base/fatal.h.
enum ExitCode : int {
  kExitOk = 0,
  kExitFailed = 1,         // Standard error says why, and what to do.
  kExitUsage = 2,          // The command line is invalid.
  kExitConfig = 3,         // The configuration is refused.
  kExitUnavailable = 4,    // Nothing answers, or there is no quorum. Trying again may help.
  kExitNotFound = 5,       // The object does not exist.
  kExitDamaged = 6,        // Data on the disk or from the network is corrupt.
  kExitPartial = 8,        // The work is done, except on the hosts that standard error names.
  kExitChanged = 9,        // A conditional write lost against another change.
  kExitDrift = 10,         // A dry run has found a difference.
  kExitInterrupted = 130,  // A shell reports SIGINT with this code.
  kExitClosedPipe = 141,   // The reader of standard output went away first. A shell reports SIGPIPE with this code.
};

ExitCode exit_code_of(const Error& error);

/// For a node that does not start. Data of a newer release is kExitDamaged, so that a supervisor does not try again.
ExitCode exit_code_at_start(const Error& error);

/// Something that a command has to say, in both formats.
struct Value {
  std::string text = {};  // It consists of whole lines.
  /// A value without JSON is printed as text in every format. If the JSON is empty, only the text format shows
  /// anything.
  std::optional<std::string> json = {};
};

/// The JSON of this value is the message itself.
Value value_of(const auto& message, std::string text) { return {std::move(text), message_text(message, 2)}; }
/// The JSON format leaves this value out.
inline Value only_as_text(std::string text) { return {std::move(text), std::string()}; }

/// Printer::conclude prints the members in their order.
struct [[nodiscard]] Outcome {
  Outcome(ExitCode exit_code = kExitOk) : code(exit_code) {}
  Outcome(Value result, ExitCode exit_code = kExitOk) : value(std::move(result)), code(exit_code) {}
  /// KR_TRY returns this. An invalid argument is kExitUsage, and a conflict is kExitChanged.
  Outcome(std::unexpected<Error> failed);

  Outcome exits_with(ExitCode exit_code) &&;
  /// Puts what the command has achieved before its failure.
  Outcome after(Value result) &&;
  /// Adds the note "kraken: <prefix><host>" for each host. If there is one, a success becomes kExitPartial.
  Outcome except_on(const std::vector<std::string>& hosts, std::string_view prefix) &&;

  Value value;
  std::optional<Error> error;
  std::vector<std::string> notes;  // These lines go to standard error.
  ExitCode code;
};

/// The exit code is exit_code_of(error). `what` precedes the error's text.
Outcome failure(const Error& error, std::string_view what = {});
/// This is `failure`, except that an invalid argument is kExitUsage.
Outcome refused(const Error& error, std::string_view what = {});
/// This is `failure` with kExitConfig.
Outcome bad_configuration(const Error& error, std::string_view what = {});
/// This is a success without a value, or `failure`.
Outcome outcome_of(const Result<>& done, std::string_view what = {});

}  // namespace kraken::tools
