// kraken replicate: what another cluster or registry lacks of what it ought to have, and has it sent.

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "http/url.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/job_follower.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

struct Words {
  std::string host;
  std::string remote;
  bool dry_run = false;
};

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

int run(const Words& words, Output output) {
  const AdminSession cluster(words.host);
  if (const auto connected = cluster.connect(); !connected) return refused(connected.error());
  const std::string path =
      fmt::format("/replicate?remote={}&dry_run={}", http::query_escape(words.remote), words.dry_run);
  const auto done = follow_job(cluster, path, "compared", std::bind_front(show, words.dry_run, output));
  if (done) return kExitOk;
  show(words.dry_run, output, {{"error", done.error().detail}});
  return report(done.error(), "replicate");
}

}  // namespace

void add_replicate(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command = add_command(app, "replicate", "Replicate missing content to another cluster or registry");
  command
      ->add_option("--remote", words->remote, "Select the target by its name under `remotes` in the node configuration")
      ->required();
  command->add_flag("--dry-run", words->dry_run, "List the differences without replicating");
  add_host_option(*command, words->host);
  add_output_option(*command, invocation);
  command->footer(
      "Example:\n"
      "  kraken replicate --remote tokyo --dry-run\n\n"
      "Nodes also do this automatically every six hours. See docs/guides/replication.md.");
  command->callback(
      [&invocation, words] { invocation.run = [&invocation, words] { return run(*words, invocation.output); }; });
}

}  // namespace kraken::tools
