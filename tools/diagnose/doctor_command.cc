// kraken doctor: looks at what usually goes wrong, before it does, and says what to do about each.

#include <unistd.h>

#include <cstdlib>

#include "config/load.h"
#include "src/base/json_fields.h"
#include "tools/asked.h"
#include "tools/command.h"
#include "tools/diagnose/doctor_remote.h"
#include "tools/file_kind.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

using doctor::Finding;
using doctor::Findings;

struct DoctorArguments {
  std::string file;
  std::string host;
  std::string root = "/";

  void declare(Options& options) {
    options.add("-c,--config", file, arg::kFile,
                "Check this configuration file (default: node.yaml and agent.yaml in /etc/kraken)");
    options.add("--host", host, arg::kHost,
                "Reach the local node at HOST[:ADMIN_PORT] instead of the configured address");
    options.add("--root", root, arg::kExistingDirectory, "Find the container runtimes' files under this directory");
    options.output();
  }
};

struct ListedFinding {
  std::string kind{}, what{}, text{}, id{};
  std::optional<std::string> next{};
  void fields(this auto& s, auto each) { KR_REQUIRED(kind, what, text, id, next) }
};

Result<> examine(const std::string& file, const DoctorArguments& arguments, Findings& findings) {
  config::LoadOptions options = service_options(file);
  DoctorRemote remote;
  if (is_agents_file(options)) {
    KR_TRY(const auto loaded, load_enrolled_agent(options));
    doctor::examine(remote, loaded.config, arguments.root, findings);
    for (const std::string& warning : loaded.warnings) findings.note("configuration", warning);
  } else {
    KR_TRY(const auto loaded, config::load_node(options));
    doctor::examine(remote, loaded.config, arguments.host, findings);
    for (const std::string& warning : loaded.warnings) findings.note("configuration", warning);
  }
  return {};
}

/// What this host has in its usual place.
Result<> examine_host(const DoctorArguments& arguments, Findings& findings) {
  bool any = false;
  for (const char* file : {kNodeFile, kAgentFile}) {
    if (::access(file, F_OK) != 0) continue;
    any = true;
    if (::access(file, R_OK) != 0) {
      findings.skipped("configuration", fmt::format("this user cannot read {}", file));
      continue;
    }
    KR_CHECK(examine(file, arguments, findings));
  }
  if (any) return {};
  return fail(Code::kNotFound, "neither {} nor {} exists; specify a file with --config", kNodeFile, kAgentFile);
}

Outcome run_doctor(const DoctorArguments& arguments) {
  Findings findings;
  const auto done =
      arguments.file.empty() ? examine_host(arguments, findings) : examine(arguments.file, arguments, findings);
  if (!done) return bad_configuration(done.error());
  bool sick = false;
  std::vector<ListedFinding> rows;
  for (const Finding& finding : findings.all()) {
    sick = sick || finding.kind == Finding::Kind::kBad;
    rows.push_back({std::string(doctor::kind_word(finding.kind)), finding.what, finding.text, finding.id});
    if (!finding.next.empty()) rows.back().next = finding.next;
  }
  return {value_of(rows, doctor::format_findings(findings)), sick ? kExitFailed : kExitOk};
}

}  // namespace

Commands doctor_commands() {
  return {command<run_doctor, DoctorArguments>(
      "doctor", "Diagnose common problems with directories, disks, ports, connectivity and runtimes",
      "Examples:\n  kraken doctor\n  kraken doctor --config agent.yaml\n\n"
      "Makes no changes and does not need root; skipped checks are reported.\n"
      "Exits with 1 if a check fails.")};
}

}  // namespace kraken::tools
