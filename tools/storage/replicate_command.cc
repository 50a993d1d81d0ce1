// kraken replicate: what another cluster or registry lacks of what it ought to have, and has it sent.

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/job_follower.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

using Words = api::Upkeep::Remote;

void show(bool dry_run, Output output, const json& line) {
  if (output == Output::kJson) {
    fmt::print("{}\n", line.dump(-1, ' ', false, json::error_handler_t::replace));
  } else if (line.contains("compared")) {
    const int different = line.value("different", 0);
    fmt::print("{} compared, {} differ{}\n", line.value("compared", 0), different,
               dry_run || different == 0 ? "" : "; replication is queued, follow it with `kraken status`");
  } else if (line.contains("value")) {
    const std::string there = line.value("there", "");
    fmt::print("{}: local {}, remote {}\n", line.value("value", ""), line.value("here", ""),
               there.empty() ? "missing" : there);
  }
  flush_output();
}

int run(const Words& words, const AdminSession& cluster) {
  const Output output = cluster.output;
  const auto done =
      follow_job(cluster, api::kUpkeep.replicate(words), "compared", std::bind_front(show, words.dry_run, output));
  if (done) return kExitOk;
  show(words.dry_run, output, {{"error", done.error().detail}});
  return report(done.error(), "replicate");
}

}  // namespace

void add_replicate(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command = add_admin_command(
      app, invocation, "replicate", "Replicate missing content to another cluster or registry",
      [words](AdminSession& cluster) { return run(*words, cluster); }, kStorageGroup);
  command
      ->add_option("--remote", words->remote, "Select the target by its name under `remotes` in the node configuration")
      ->required();
  command->add_flag("--dry-run", words->dry_run, "List the differences without replicating");
  command->footer(
      "Example:\n"
      "  kraken replicate --remote tokyo --dry-run\n\n"
      "Nodes also do this automatically every six hours. See docs/guides/replication.md.");
}

}  // namespace kraken::tools
