// kraken debug bundle: the cluster's state and this host's configuration and logs in one tar file, without secrets.

#include <fcntl.h>

#include <cstdio>

#include "src/api/registry.h"
#include "src/base/time_text.h"
#include "tools/client/tar.h"
#include "tools/command.h"
#include "tools/command_line.h"
#include "tools/confirm.h"
#include "tools/diagnose/doctor_remote.h"
#include "tools/diagnose/redactor.h"
#include "tools/file_kind.h"
#include "tools/host_config.h"
#include "tools/status_session.h"

namespace kraken::tools {
namespace {

constexpr std::size_t kLogBytesMax = 4 << 20;

struct BundleArguments {
  std::string host;
  std::string config;
  std::string out;
  bool yes = false;

  void declare(Options& options) {
    options.host(host);
    options.add("-c,--config", config, arg::kFile,
                "Include this service (default: node.yaml and agent.yaml in /etc/kraken)");
    options.add("--out", out, arg::kFile, "Create this file (default: kraken-debug-TIME.tar)");
    options.add("--yes", yes, "Do not ask for confirmation");
  }
};

Result<std::string> log_file_tail(const std::string& path) {
  KR_TRY(const UniqueFd fd, file::open(path, O_RDONLY));
  KR_TRY(const std::uint64_t size, file::size(fd.get()));
  std::string text(std::min(size, kLogBytesMax), '\0');
  KR_TRY(const std::size_t count, file::read_at(fd.get(), text, size - text.size()));
  text.resize(count);
  return size > kLogBytesMax ? text.substr(text.find('\n') + 1) : text;
}

Result<std::string> journal_tail(const std::string& role) {
  const std::string command =
      "timeout 20 journalctl --quiet --no-pager --output cat --lines 10000 --unit kraken-" + role + " 2>/dev/null";
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> pipe(::popen(command.c_str(), "re"), ::pclose);
  std::string text(kLogBytesMax, '\0');
  text.resize(pipe ? std::fread(text.data(), 1, text.size(), pipe.get()) : 0);
  if (text.empty()) return fail(Code::kNotFound, "log.file is not set, and this user finds nothing in the journal");
  return text.substr(0, text.rfind('\n') + 1);
}

class Bundle {
 public:
  void add(const std::string& name, const Result<std::string>& content) {
    if (content) {
      files_[name] = *content;
    } else {
      files_["missing.txt"] += fmt::format("{}: {}\n", name, content.error().detail);
    }
  }

  void add_cluster(const std::string& host) {
    StatusSession cluster(host);
    const auto status = cluster.status();
    if (!status) return add("status.json", std::unexpected(status.error()));
    add("status.json", cluster.status_text());
    add("events.json", cluster.text(api::kStatus.events({5000})));
    add("tasks.json", cluster.text(api::kUpkeep.tasks({})));
    for (const auto& node : status->nodes) {
      std::string label = node.label;
      const std::string address = label == status->asked ? cluster.node.host : node.host;
      std::ranges::replace(label, '/', '_');
      add("metrics/" + label + ".txt",
          cluster.caller().get(address, cluster.node.port, std::string(api::kProbes.metrics.path)));
    }
  }

  /// Adds nothing if the file does not load, because then its secrets cannot be told from the rest.
  Result<> add_service(const std::string& path) {
    const config::LoadOptions options = service_options(path);
    KR_TRY(const config::Tree tree, config::read_tree(path, options.environment));
    doctor::Findings findings;
    DoctorRemote remote;
    const auto add_files = [&](const std::string& role, const std::string& printed, const std::string& log_file) {
      redactor_.add_secrets(tree, printed);
      add(role + "/config.yaml", printed);
      add(role + "/doctor.txt", doctor::format_findings(findings));
      add(role + "/log.txt", log_file.empty() ? journal_tail(role) : log_file_tail(log_file));
    };
    if (is_agents_file(options)) {
      KR_TRY(const auto loaded, load_enrolled_agent(options));
      doctor::examine(remote, loaded.config, "/", findings);
      add_files("agent", config::print(loaded.config), loaded.config.log.file);
      add("agent/metrics.txt", doctor::agent_metrics(remote, loaded.config));
    } else {
      KR_TRY(const auto loaded, config::load_node(options));
      doctor::examine(remote, loaded.config, "", findings);
      add_files("node", config::print(loaded.config), loaded.config.log.file);
    }
    return {};
  }

  std::string listing() const {
    Rows rows{{"FILE", "SIZE"}};
    for (const auto& [name, content] : files_) rows.push_back({name, human_bytes(static_cast<double>(content.size()))});
    return format_table(rows);
  }

  Result<std::string> archive() {
    for (const char* name : {"AUTH_SECRET", "KRAKEN_TOKEN", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"})
      redactor_.add_secret(service_variable(name).value_or(""));
    std::map<std::string, std::string> redacted;
    for (const auto& [name, content] : files_) redacted["kraken-debug/" + name] = redactor_.redact(content);
    return client::pack_tar(redacted);
  }

 private:
  std::map<std::string, std::string> files_;
  Redactor redactor_;
};

Result<> write_bundle(const BundleArguments& arguments, Printer& printer) {
  const std::string out =
      arguments.out.empty() ? fmt::format("kraken-debug-{}.tar", format_time(system_clock().wall(), TimeForm::kCompact))
                            : arguments.out;
  Bundle bundle;
  bundle.add("version.txt", version_line() + "\n");
  bundle.add_cluster(arguments.host);
  for (const std::string& path :
       arguments.config.empty() ? std::vector<std::string>{kNodeFile, kAgentFile} : std::vector{arguments.config}) {
    const auto added = bundle.add_service(path);
    if (added || (arguments.config.empty() && added.error().code == Code::kNotFound)) continue;
    report(added.error(), "warning");
    bundle.add(path, fail(Code::kInvalidArgument, "it cannot be loaded; run `kraken config check`"));
  }
  printer.print("{}Secrets are removed. Host, user and repository names are not.\n", bundle.listing());
  flush_output();
  if (!arguments.yes && !confirm("Write " + out + "?").value_or(false))
    return fail(Code::kConflict, "nothing was written; confirm at a terminal, or pass --yes");
  KR_TRY(const std::string tar, bundle.archive());
  KR_TRY(const UniqueFd fd, file::open(out, O_WRONLY | O_CREAT | O_EXCL, 0600));
  KR_CHECK(file::write_at(fd.get(), tar, 0));
  KR_CHECK(file::sync(fd.get()));
  printer.print("Wrote {}\n", out);
  return {};
}

Outcome make_bundle(const BundleArguments& arguments, Printer& out) { return outcome_of(write_bundle(arguments, out)); }

}  // namespace

Commands debug_commands() {
  return {command_group("debug", "Collect information for a bug report"),
          command<make_bundle, BundleArguments>(
              "debug bundle", "Archive status, events, metrics, and this host's configuration and logs",
              "Example:\n  sudo kraken debug bundle\n\n"
              "Leaves out keys, passwords, tokens and the paths of URLs. missing.txt lists what could not be\n"
              "collected. Exits with 1 if the file is not confirmed or already exists.")};
}

}  // namespace kraken::tools
