#include "tools/conventions.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cctype>
#include <cmath>
#include <cstdlib>
#include <fstream>
#include <nlohmann/json.hpp>

#include "config/values.h"
#include "src/base/file.h"
#include "src/base/human.h"

namespace kraken::tools {
namespace {

bool has_option(const CLI::App& command, const std::string& name) {
  return command.get_option_no_throw(name) != nullptr;
}

void add_spellings(CLI::App& command) {
  for (const auto& [one, other] : {std::pair("ls", "list"), {"list", "ls"}, {"rm", "remove"}, {"remove", "rm"}})
    if (command.get_name() == one && !command.check_name(other)) command.alias(other);
}

/// A bare number stays seconds.
void accept_units(CLI::Option& option) {
  const bool is_whole = !option.get_type_name().starts_with("FLOAT");
  const auto to_seconds = [is_whole](std::string& text) -> std::string {
    if (text.find_first_not_of("0123456789.-") == std::string::npos) return {};
    const auto period = config::parse_duration(text);
    if (!period) return period.error().detail;
    text = is_whole ? fmt::format("{:.0f}", std::ceil(in_seconds(*period))) : fmt::format("{}", in_seconds(*period));
    return {};
  };
  option.transform(CLI::Validator(to_seconds, ""));
  option.description(option.get_description() + "; a unit may follow, as in 10m");
}

bool counts_seconds(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  return option.get_description().contains("seconds") &&
         (type.starts_with("INT") || type.starts_with("UINT") || type.starts_with("FLOAT"));
}

/// By long name. Other options take the name itself, unless their command has chosen one.
constexpr std::pair<std::string_view, std::string_view> kValueNames[] = {
    {"FILE", " ca config goal kubernetes-node passphrase-file secrets zone-file "},
    {"DIR", " blobs checkpoint_dir data dir facts from-backup packages root work-dir "},
    {"HOST", " blobserver-hostname join node nodes peer-ip pull push "},
    {"PATTERN", " exclude include on repo tags "},
    {"DURATION", " overlap pulled-within pushed-within ttl untagged "},
    {"NAME", " column_family kubernetes-secret load remove-taint "},
    {"TEXT", " reason search "},
    {"FORMAT", " output "},
    {"STATE", " exit-when "},
    {"PERMISSIONS", " may "},
    {"PERCENT", " sample "},
    {"PATH", " socket "},
    {"ID", " revoke "},
    {"N", " mutex-profile-fraction "},
    {"PORT", " agent-registry-port agent-server-port blobserver-port peer-port port "}};

/// Replaces CLI11's TEXT, INT and FLOAT in the help and the manual.
void name_value(CLI::Option& option, bool is_duration) {
  const std::string type = value_name(option);
  const bool is_number = type == "INT" || type == "UINT" || type == "FLOAT";
  if (option.get_lnames().empty() || (!is_number && type != "TEXT")) return;
  const std::string& name = option.get_lnames().front();
  std::string chosen = is_duration ? "DURATION" : is_number ? "N" : name;
  std::ranges::transform(chosen, chosen.begin(), [](unsigned char c) { return std::toupper(c); });
  for (const auto& [value, names] : kValueNames)
    if (names.contains(" " + name + " ")) chosen = value;
  option.type_name(chosen);
}

}  // namespace

std::string value_name(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  return type.substr(0, type.find(':'));
}

void apply_conventions(CLI::App& app, Invocation& invocation) {
  add_spellings(app);
  if (has_option(app, "--output") && !has_option(app, "--json"))
    app.add_flag_callback("--json", [&invocation] { invocation.output = Output::kJson; }, "Print JSON, like -o json");
  const CLI::Option* const host = app.get_option_no_throw("--host");
  const bool is_client = host != nullptr && host->get_description().contains("KRAKEN_HOST");
  if (is_client && !has_option(app, "--ca"))
    app.add_option_function<std::string>(
           "--ca", [](const std::string& file) { ::setenv("KRAKEN_CA", file.c_str(), 1); },
           "Trust this CA file, like KRAKEN_CA")
        ->check(CLI::ExistingFile.description(""));
  if (is_client && !has_option(app, "--json"))
    app.add_flag("--json", invocation.wraps_text, "Print the result's lines and the exit code as JSON");
  if (is_client && app.check_name("rm"))
    app.add_flag("--if-exists", invocation.if_exists, "Exit with 0 instead of 5 if there is nothing to remove");
  for (CLI::Option* option : app.get_options()) {
    const bool is_duration = counts_seconds(*option);
    if (is_duration) accept_units(*option);
    name_value(*option, is_duration);
  }
  for (CLI::App* command : app.get_subcommands([](CLI::App*) { return true; })) apply_conventions(*command, invocation);
}

int run_command(const Invocation& invocation) {
  const auto run_plainly = [&] {
    const int code = invocation.run ? invocation.run() : int{kExitUsage};
    return code == kExitNotFound && invocation.if_exists ? int{kExitOk} : code;
  };
  if (!invocation.wraps_text) return run_plainly();
  const UniqueFd text(::memfd_create("output", MFD_CLOEXEC)), output(::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0));
  if (text.get() < 0 || output.get() < 0) return report(fail_errno(errno, "--json").error());
  ::dup2(text.get(), STDOUT_FILENO);
  const int code = run_plainly();
  flush_output();
  ::dup2(output.get(), STDOUT_FILENO);
  nlohmann::ordered_json result{{"schema", "kraken.result/1"}, {"exit_code", code}, {"lines", nlohmann::json::array()}};
  std::ifstream printed(fmt::format("/proc/self/fd/{}", text.get()));
  if (!printed) return report(fail_errno(errno, "--json").error());
  for (std::string line; std::getline(printed, line);) result["lines"].push_back(line);
  fmt::print("{}\n", result.dump(2, ' ', false, nlohmann::json::error_handler_t::replace));
  return code;
}

CLI::App& chosen_command(CLI::App& app) {
  const auto chosen = app.get_subcommands();
  return chosen.empty() ? app : chosen_command(*chosen.back());
}

}  // namespace kraken::tools
