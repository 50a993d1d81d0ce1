// kraken tune show | apply | undo: kernel settings whose defaults are too small for a large fleet.

#include <fcntl.h>

#include <CLI/CLI.hpp>
#include <fstream>
#include <map>

#include "src/base/file.h"
#include "tools/confirm.h"
#include "tools/diagnose/commands.h"

namespace kraken::tools {
namespace {

struct KernelSetting {
  const char* name;
  long wanted;  // a minimum, except that 0 turns a feature off
  const char* why;
};

constexpr KernelSetting kKernelSettings[] = {
    {"net.core.somaxconn", 4096, "caps the accept queue, for which Kraken requests 4096"},
    {"net.ipv4.tcp_max_syn_backlog", 4096, "a whole fleet connects at once"},
    {"net.ipv4.tcp_slow_start_after_idle", 0, "connections to nodes and peers idle between blobs"},
    {"net.ipv4.tcp_mtu_probing", 1, "transfers hang if a path silently drops large packets"},
    {"net.ipv4.neigh.default.gc_thresh3", 16384, "each peer on the subnet needs an ARP entry"},
    {"net.netfilter.nf_conntrack_max", 262144, "a full table drops new connections"},
};

/// Both files are in sysctl.conf format. Only the first is read at boot.
constexpr const char* kTunedFile = "etc/sysctl.d/60-kraken.conf";
constexpr const char* kUndoFile = "etc/sysctl.d/60-kraken.undo";

struct Tuner {
  using Values = std::map<std::string, long>;

  std::filesystem::path path_of(std::string name) const {
    std::ranges::replace(name, '.', '/');
    return root / "proc/sys" / name;
  }

  Values load(const char* file) const {
    Values values;
    std::ifstream in(root / file);
    std::string name, equals;
    for (long value = 0; in >> name >> equals >> value;) values[name] = value;
    return values;
  }

  Result<> save(const char* name, const Values& values) const {
    std::string text;
    for (const auto& [key, value] : values) text += fmt::format("{} = {}\n", key, value);
    KR_CHECK(file::make_folders((root / name).parent_path()));
    return file::replace(root / name, text);
  }

  Result<> set(const std::string& name, long value) const {
    KR_TRY(const UniqueFd fd, file::open(path_of(name), O_WRONLY | O_TRUNC));
    return file::write_at(fd.get(), fmt::format("{}\n", value), 0);
  }

  /// Prints the settings that this kernel has, and returns the present values of those to change.
  Values survey() const {
    Values to_change;
    std::vector<std::vector<std::string>> rows{{"SETTING", "NOW", "WANTED", "WHY"}};
    for (const auto& [name, wanted, why] : kKernelSettings) {
      long now = 0;
      if (!(std::ifstream(path_of(name)) >> now)) continue;
      if (wanted == 0 ? now != 0 : now < wanted) to_change[name] = now;
      rows.push_back({name, std::to_string(now), to_change.contains(name) ? std::to_string(wanted) : "ok", why});
    }
    fmt::print("{}Settings to change: {}\n", format_table(rows), to_change.size());
    flush_output();
    return to_change;
  }

  Result<> show() const {
    survey();
    return {};
  }

  Result<> apply() const {
    const Values to_change = survey();
    if (to_change.empty() || dry_run) return {};
    if (!yes && !confirm("Change these settings?").value_or(false))
      return fail(Code::kConflict, "nothing was changed; confirm at a terminal, or pass --yes");
    Values originals = load(kUndoFile);
    originals.insert(to_change.begin(), to_change.end());  // those of an earlier run stay
    KR_CHECK(save(kUndoFile, originals));
    Values tuned;
    for (const auto& [name, wanted, why] : kKernelSettings) {
      if (to_change.contains(name)) KR_CHECK(set(name, wanted));
      if (originals.contains(name)) tuned[name] = wanted;
    }
    KR_CHECK(save(kTunedFile, tuned));
    fmt::print("Applied, and saved in {}; `kraken tune undo` restores the old values\n", (root / kTunedFile).string());
    if (to_change.contains("net.core.somaxconn"))
      fmt::print("The longer accept queue takes effect when Kraken restarts\n");
    return {};
  }

  Result<> undo() const {
    const Values originals = load(kUndoFile);
    std::error_code ec;
    for (const auto& [name, value] : originals)
      if (std::filesystem::exists(path_of(name), ec)) KR_CHECK(set(name, value));
    for (const char* name : {kTunedFile, kUndoFile})
      if (std::filesystem::remove(root / name, ec); ec)
        return fail_errno(ec.value(), "remove " + (root / name).string());
    fmt::print("Settings restored: {}\n", originals.size());
    return {};
  }

  std::filesystem::path root = "/";
  bool yes = false;
  bool dry_run = false;
};

}  // namespace

void add_tune(CLI::App& app, Invocation& invocation) {
  CLI::App* parent =
      add_command(app, "tune", "Adjust this host's kernel network settings for a large fleet", kMonitorGroup);
  parent->require_subcommand(1);
  auto tuner = std::make_shared<Tuner>();
  const auto add = [&](const char* name, const char* help, Result<> (Tuner::*verb)() const, const char* footer) {
    CLI::App* command = add_command(*parent, name, help);
    command->add_option("--root", tuner->root, "Find the host's /proc and /etc under this directory")
        ->check(CLI::ExistingDirectory);
    command->footer(footer);
    command->callback([&invocation, tuner, verb] {
      invocation.run = [tuner, verb] {
        const auto done = std::invoke(verb, *tuner);
        return done ? int{kExitOk} : report(done.error());
      };
    });
    return command;
  };
  add("show", "Compare the settings with the recommended values", &Tuner::show, "Example:\n  kraken tune show");
  CLI::App* apply = add("apply", "Apply the recommended values now and at boot", &Tuner::apply,
                        "Example:\n  sudo kraken tune apply\n\nNever lowers a limit. Exits with 1 if the change is not "
                        "confirmed or fails.");
  apply->add_flag("--yes", tuner->yes, "Do not ask for confirmation");
  apply->add_flag("--dry-run", tuner->dry_run, "Show the changes without making them");
  add("undo", "Restore the values from before `apply`", &Tuner::undo, "Example:\n  sudo kraken tune undo");
}

}  // namespace kraken::tools
