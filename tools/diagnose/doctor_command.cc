// kraken doctor: looks at what usually goes wrong, before it does, and says what to do about each.

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <cstdlib>
#include <nlohmann/json.hpp>

#include "config/load.h"
#include "tools/asked.h"
#include "tools/command.h"
#include "tools/diagnose/doctor_remote.h"
#include "tools/file_kind.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

using doctor::Finding;
using doctor::Findings;

struct Words {
  std::string file;
  std::string host;
  std::string root = "/";
};

Result<> examine(const std::string& file, const Words& words, Findings& findings) {
  config::LoadOptions options = service_options(file);
  DoctorRemote remote;
  if (is_agents_file(options)) {
    KR_TRY(const auto loaded, load_enrolled_agent(options));
    doctor::examine(remote, loaded.config, words.root, findings);
    for (const std::string& warning : loaded.warnings) findings.note("configuration", warning);
  } else {
    KR_TRY(const auto loaded, config::load_node(options));
    doctor::examine(remote, loaded.config, words.host, findings);
    for (const std::string& warning : loaded.warnings) findings.note("configuration", warning);
  }
  return {};
}

/// What this host has in its usual place.
Result<> examine_host(const Words& words, Findings& findings) {
  bool any = false;
  for (const char* file : {kNodeFile, kAgentFile}) {
    if (::access(file, F_OK) != 0) continue;
    any = true;
    if (::access(file, R_OK) != 0) {
      findings.skipped("configuration", fmt::format("this user cannot read {}", file));
      continue;
    }
    KR_CHECK(examine(file, words, findings));
  }
  if (any) return {};
  return fail(Code::kNotFound, "neither {} nor {} exists; specify a file with --config", kNodeFile, kAgentFile);
}

int run(const Words& words, Output output) {
  Findings findings;
  const auto done = words.file.empty() ? examine_host(words, findings) : examine(words.file, words, findings);
  if (!done) return report(done.error()), kExitConfig;
  bool sick = false;
  nlohmann::ordered_json rows = nlohmann::ordered_json::array();
  for (const Finding& finding : findings.all()) {
    sick = sick || finding.kind == Finding::Kind::kBad;
    rows.push_back({{"kind", doctor::kind_word(finding.kind)}, {"what", finding.what}, {"text", finding.text}, {"id", finding.id}, {"next", nullptr}});
    if (!finding.next.empty()) rows.back()["next"] = finding.next;
  }
  fmt::print("{}", output == Output::kJson ? rows.dump(2) + "\n" : doctor::format_findings(findings));
  return sick ? kExitFailed : kExitOk;
}

}  // namespace

void add_doctor(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command = add_command(app, "doctor", "Diagnose common problems with directories, disks, ports, connectivity and runtimes", kMonitorGroup);
  command->add_option("-c,--config", words->file,
                      "Check this configuration file (default: node.yaml and agent.yaml in /etc/kraken)");
  command->add_option("--host", words->host,
                      "Reach the local node at HOST[:ADMIN_PORT] instead of the configured address");
  command->add_option("--root", words->root, "Find the container runtimes' files under this directory")->check(CLI::ExistingDirectory);
  add_output_option(*command, invocation);
  command->footer(
      "Examples:\n"
      "  kraken doctor\n"
      "  kraken doctor --config agent.yaml\n\n"
      "Makes no changes and does not need root; skipped checks are reported.\n"
      "Exits with 1 if a check fails.");
  command->callback([&invocation, words] { invocation.run = [&invocation, words] { return run(*words, invocation.output); }; });
}

}  // namespace kraken::tools
