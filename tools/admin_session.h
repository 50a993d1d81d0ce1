#pragma once
// For subcommands that only exchange JSON with a node's admin port. Threads: main's alone.

#include <nlohmann/json_fwd.hpp>

#include "tools/asked.h"
#include "tools/command.h"

namespace kraken::tools {

struct AdminSession {
  Caller& caller;
  Target node;
  Output output;
  Duration timeout = std::chrono::minutes(2);

  /// A status other than 200 is an error; 412 is kConflict.
  Result<nlohmann::ordered_json> call(http::Method method, std::string target, std::string body = {}) const;
  /// The result under the schema `kraken.<schema>/1`.
  nlohmann::ordered_json document(std::string_view schema, const nlohmann::ordered_json& result) const;
  /// Prints `text`, or with `-o json` the document.
  void print(std::string_view schema, const nlohmann::ordered_json& result, std::string_view text) const;
};

/// Adds a subcommand with --host and --output. `run` returns the exit code, or an error to report.
CLI::App* add_admin_command(CLI::App& above, Invocation& invocation, const std::string& name, const std::string& help,
                            std::function<Result<int>(const AdminSession&)> run, Asked asked = Asked::kAnyNode);

/// A field as a table cell; "-" if it is null or missing.
std::string table_cell(const nlohmann::ordered_json& object, const char* key);

}  // namespace kraken::tools
