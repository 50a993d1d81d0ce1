// kraken tune show | apply | undo: kernel settings whose defaults are too small for a large fleet.

#include <fcntl.h>

#include <fstream>
#include <map>

#include "src/base/file.h"
#include "tools/command.h"
#include "tools/confirm.h"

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

struct TuneArguments {
  std::string root = "/";

  void declare(Options& options) {
    options.add("--root", root, arg::kExistingDirectory, "Find the host's /proc and /etc under this directory");
  }
};

struct ApplyTuningArguments : TuneArguments {
  bool yes = false, dry_run = false;

  void declare(Options& options) {
    TuneArguments::declare(options);
    options.add("--yes", yes, "Do not ask for confirmation");
    options.add("--dry-run", dry_run, "Show the changes without making them");
  }
};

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
    Rows rows{{"SETTING", "NOW", "WANTED", "WHY"}};
    for (const auto& [name, wanted, why] : kKernelSettings) {
      long now = 0;
      if (!(std::ifstream(path_of(name)) >> now)) continue;
      if (wanted == 0 ? now != 0 : now < wanted) to_change[name] = now;
      rows.push_back({name, std::to_string(now), to_change.contains(name) ? std::to_string(wanted) : "ok", why});
    }
    out.print("{}Settings to change: {}\n", format_table(rows), to_change.size());
    flush_output();
    return to_change;
  }

  Result<> apply(const ApplyTuningArguments& arguments) const {
    const Values to_change = survey();
    if (to_change.empty() || arguments.dry_run) return {};
    if (!arguments.yes && !confirm("Change these settings?").value_or(false))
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
    out.print("Applied, and saved in {}; `kraken tune undo` restores the old values\n", (root / kTunedFile).string());
    if (to_change.contains("net.core.somaxconn"))
      out.print("The longer accept queue takes effect when Kraken restarts\n");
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
    out.print("Settings restored: {}\n", originals.size());
    return {};
  }

  std::filesystem::path root;
  Printer& out;
};

Outcome show_tuning(const TuneArguments& arguments, Printer& out) {
  Tuner{arguments.root, out}.survey();
  return kExitOk;
}

Outcome apply_tuning(const ApplyTuningArguments& arguments, Printer& out) {
  return outcome_of(Tuner{arguments.root, out}.apply(arguments));
}

Outcome undo_tuning(const TuneArguments& arguments, Printer& out) {
  return outcome_of(Tuner{arguments.root, out}.undo());
}

}  // namespace

Commands tune_commands() {
  return {command_group("tune", "Adjust this host's kernel network settings for a large fleet"),
          command<show_tuning, TuneArguments>("tune show", "Compare the settings with the recommended values",
                                              "Example:\n  kraken tune show"),
          command<apply_tuning, ApplyTuningArguments>(
              "tune apply", "Apply the recommended values now and at boot",
              "Example:\n  sudo kraken tune apply\n\n"
              "Never lowers a limit. Exits with 1 if the change is not confirmed or fails."),
          command<undo_tuning, TuneArguments>("tune undo", "Restore the values from before `apply`",
                                              "Example:\n  sudo kraken tune undo")};
}

}  // namespace kraken::tools
