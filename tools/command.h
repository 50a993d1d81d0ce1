#pragma once
// What the subcommands share: exit codes, the output format, and how a failure is told. One file a subcommand; each adds
// itself to the parser and leaves in `Invocation::run` what is to be done once the words are understood.

#include <functional>
#include <string>
#include <vector>

#include "src/base/error.h"
#include "src/base/human.h"

namespace CLI {
class App;
}

namespace kraken::tools {

/// Documented in `kraken --help`; scripts branch on them, so they do not change.
enum ExitCode : int {
  kExitOk = 0,
  kExitFailed = 1,         // it was tried and did not succeed; standard error says why and what to do
  kExitUsage = 2,          // the words on the command line make no sense
  kExitConfig = 3,         // the configuration is refused
  kExitUnavailable = 4,    // nothing answers there, or no quorum: trying again may help
  kExitNotFound = 5,       // what was asked for does not exist
  kExitDamaged = 6,        // data on the disk or from the network is not what it must be
  kExitPartial = 8,        // done, except on the hosts that standard error names
  kExitChanged = 9,        // a conditional write lost against another change
  // 70 (kExitDisk of src/base/fatal.h): a node's disk failed while it ran; the last line says which file and why
  kExitClosedPipe = 141,   // it was not through when its output's reader went; what a shell says of others then, too
};

int exit_code_of(const Error& error);

/// Of a node that does not start. As above, but data of a newer release is kExitDamaged: no other start of this binary reads it, so a
/// supervisor is not to try again.
int exit_code_at_start(const Error& error);

/// One sentence on standard error: "kraken: <what>: <detail>".
int report(const Error& error, std::string_view what = "");

/// Hands on what was printed so far, for who follows it. Throws as fmt::print does, which ends the command (main.cc).
void flush_output();

enum class Output { kTable, kJson };

struct Invocation {
  Output output = Output::kTable;
  std::function<int()> run;
  bool if_exists = false;  // what is not found counts as removed
  bool wraps_text = false;  // --json, for a command that prints only text
};

/// The sections of `kraken --help`.
inline constexpr std::string_view kSetupGroup = "Set up and run", kContentGroup = "Images, models and files", kMonitorGroup = "Monitor and diagnose",
                                  kStorageGroup = "Storage and background work", kClusterGroup = "Change and recover a cluster",
                                  kAccessGroup = "Access control", kTeamsGroup = "Quotas and blocks", kOtherGroup = "Other";

/// Every subcommand, in the order of `kraken --help`.
void add_commands(CLI::App& app, Invocation& invocation);

void add_serve(CLI::App& app, Invocation& invocation);
void add_node(CLI::App& app, Invocation& invocation);
void add_agent(CLI::App& app, Invocation& invocation);
void add_status(CLI::App& app, Invocation& invocation);
void add_push(CLI::App& app, Invocation& invocation);
void add_pull(CLI::App& app, Invocation& invocation);
void add_inspect(CLI::App& app, Invocation& invocation);
void add_repair(CLI::App& app, Invocation& invocation);
void add_ring(CLI::App& app, Invocation& invocation);
void add_rollout(CLI::App& app, Invocation& invocation);
void add_config(CLI::App& app, Invocation& invocation);
void add_backend(CLI::App& app, Invocation& invocation);
void add_task(CLI::App& app, Invocation& invocation);
void add_job(CLI::App& app, Invocation& invocation);
void add_swarm(CLI::App& app, Invocation& invocation);
void add_gc(CLI::App& app, Invocation& invocation);
void add_cache(CLI::App& app, Invocation& invocation);
void add_retention(CLI::App& app, Invocation& invocation);
void add_repo(CLI::App& app, Invocation& invocation);
void add_repo_list(CLI::App& repo, Invocation& invocation);
void add_tag(CLI::App& app, Invocation& invocation);
void add_preheat(CLI::App& app, Invocation& invocation);
void add_replicate(CLI::App& app, Invocation& invocation);
void add_doctor(CLI::App& app, Invocation& invocation);
void add_cert(CLI::App& app, Invocation& invocation);
void add_cert_revoke(CLI::App& cert, Invocation& invocation);
void add_cert_automation(CLI::App& cert, Invocation& invocation);
void add_config_from_env(CLI::App& config, Invocation& invocation);
void add_config_zone(CLI::App& config, Invocation& invocation);
void add_rollout_next(CLI::App& rollout, Invocation& invocation);
void add_rollout_check(CLI::App& rollout, Invocation& invocation);
void add_health(CLI::App& app, Invocation& invocation);
void add_canary(CLI::App& app, Invocation& invocation);
void add_runtime(CLI::App& app, Invocation& invocation);
void add_login(CLI::App& app, Invocation& invocation);
void add_user(CLI::App& app, Invocation& invocation);
void add_token(CLI::App& app, Invocation& invocation);
void add_usage(CLI::App& app, Invocation& invocation);
void add_block(CLI::App& app, Invocation& invocation);
void add_group(CLI::App& app, Invocation& invocation);
void add_grant(CLI::App& app, Invocation& invocation);
void add_revoke(CLI::App& app, Invocation& invocation);
void add_explain(CLI::App& app, Invocation& invocation);
void add_testfs(CLI::App& app, Invocation& invocation);
void add_routes(CLI::App& app, Invocation& invocation);
void add_manual(CLI::App& app, Invocation& invocation);

/// A subcommand of `above`. Not above.add_subcommand: that compiles CLI11's whole parser into the file, a quarter of what it takes.
/// REQUIRES: it has a group if and only if it is at the top level.
CLI::App* add_command(CLI::App& above, const std::string& name, const std::string& help, std::string_view group = {});

/// -o table|json on a subcommand.
void add_output_option(CLI::App& command, Invocation& invocation);

/// Single-dash words, as the operational guide writes them (`-origin origin0 -repair`), become double-dash words; short
/// options and their values (`-o json`, `-ojson`) stay. `shorts`: the letters that are short options.
std::vector<std::string> rewrite_words(std::vector<std::string> words, std::string_view shorts);

/// `--origin origin0 --repair`, without a subcommand, as `repair --origin origin0`. Takes rewritten words.
std::vector<std::string> repair_words(std::vector<std::string> words);

/// Rows of text with columns aligned; the first row is the head.
std::string format_table(std::vector<std::vector<std::string>> rows);

}  // namespace kraken::tools
