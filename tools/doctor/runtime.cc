// Whether the container runtimes of an agent's host use the agent.

#include <sys/stat.h>

#include <algorithm>
#include <ctime>

#include "src/api/uber.h"
#include "tools/doctor/doctor.h"
#include "tools/doctor/programs.h"
#include "tools/doctor/unpacking.h"
#include "tools/runtime/changes.h"
#include "tools/runtime/selection.h"
#include "tools/runtime/snapshotters.h"

namespace kraken::doctor {
namespace {

namespace runtime = tools::runtime;

constexpr const char* kConfigure = "kraken runtime configure";

/// containerd creates its socket at startup, and reads its main file only then.
bool awaits_restart(const std::filesystem::path& root, const std::string& main_file) {
  std::error_code no_socket, no_file;
  const auto started = std::filesystem::last_write_time(root / "run/containerd/containerd.sock", no_socket);
  const auto changed = std::filesystem::last_write_time(root / main_file.substr(1), no_file);
  return !no_socket && !no_file && started < changed;
}

/// How containerd's own reading of its files differs from ours. Empty if it agrees, or if its program is not here.
Result<std::string> compare_with_dump(const runtime::HostFiles& files, const std::filesystem::path& root,
                                      const std::string& main_file, const runtime::ContainerdMirrors& found) {
  const auto program = find_program(files, "containerd");
  if (!program || found.registries.empty()) return "";
  KR_TRY(const auto all, runtime::read_with_imports(files, main_file, false));
  for (const runtime::ContainerdFile& file : all)
    for (const std::string& pattern : file.imports())
      if (root != "/" && pattern.starts_with('/'))
        return fail(Code::kUnsupported, "`containerd config dump` would not look for {} below --root", pattern);
  const std::string config = root / main_file.substr(1);
  KR_TRY(const auto text, output_of({(root / program->substr(1)).string(), "--config", config, "config", "dump"}));
  runtime::ContainerdFile dump;
  KR_TRY(dump.settings, runtime::parse_toml("`containerd config dump`", text));
  dump.plugin = dump.version() >= 3 ? runtime::kImagesPlugin : runtime::kCriPlugin;
  if (!dump.section()) return "";  // CRI is turned off, as in Docker's packages.
  if (found.config_path.empty())
    return found.has_old_mirrors && !dump.is_inline() ? "shows none of the registry.mirrors" : "";
  if (dump.config_path() == found.config_path) return "";
  return fmt::format(R"(shows config_path = "{}" instead of "{}")", dump.config_path(), found.config_path);
}

/// A runtime that was never given the mirror is a note. One that has it and ignores it is a fault.
Result<> check_containerd(const runtime::HostFiles& files, const std::filesystem::path& root,
                          const std::string& main_file, std::uint16_t port, Findings& findings) {
  KR_TRY(const runtime::ContainerdMirrors found, runtime::read_containerd(files, main_file, port));
  const auto add = [&](const char* id, const std::string& text) {
    findings.add(
        {found.registries.empty() ? Finding::Kind::kNote : Finding::Kind::kBad, "containerd", text, id, kConfigure});
  };
  KR_TRY(const runtime::PullMode mode, runtime::read_pull_mode(files, main_file, false));
  KR_TRY(auto bypasses, runtime::find_bypasses(files, mode, found.registries, port));
  if (!found.doubt.empty()) bypasses.push_back(found.doubt);
  if (awaits_restart(root, main_file))
    bypasses.push_back(main_file +
                       " has changed since containerd started, so pulls may bypass the agent; restart containerd");
  for (const std::string& reason : bypasses) findings.add({Finding::Kind::kNote, "containerd", reason, "D44"});
  const auto add_good = [&](const std::string& remark) {
    if (!bypasses.empty()) return;
    findings.add({Finding::Kind::kGood, "containerd",
                  fmt::format("uses the agent for {}{}", fmt::join(found.registries, ", "), remark), "D44"});
  };
  const auto difference = compare_with_dump(files, root, main_file, found);
  if (!difference) findings.skipped("runtime", difference.error().detail);
  if (difference && !difference->empty()) {
    add("D40", fmt::format("`containerd config dump` {}, so pulls bypass the agent; keep the registry settings in one "
                           "table of one file",
                           *difference));
  } else if (found.config_path.empty() && found.has_old_mirrors) {
    add_good("");
  } else if (found.config_path.empty()) {
    add("D40", main_file + " sets no config_path, so containerd may ignore all hosts.toml files");
  } else if (found.may_ignore_list && !files.written("containerd").empty()) {  // `configure` could not change that
    findings.add({Finding::Kind::kNote, "containerd",
                  fmt::format("version 2.1 and later ignore a config_path with several directories; {}",
                              mode.unpacks_in_parallel() ? "list only one" : "set use_local_image_pull = true"),
                  "D41"});
  } else if (found.may_ignore_list) {
    add("D41", fmt::format("config_path = \"{}\" in {} lists several directories without use_local_image_pull, so "
                           "containerd 2.2 skips every mirror",
                           found.config_path, main_file));
  } else if (found.has_old_mirrors) {
    add("D42", main_file + " has both config_path and registry.mirrors, which containerd rejects; remove the mirrors");
  } else if (found.registries.empty()) {
    add("D43", fmt::format("no hosts.toml in {} names this agent", found.config_path));
  } else if (!found.without_resolve.empty()) {
    findings.add({Finding::Kind::kNote, "containerd",
                  found.without_resolve + " lacks the capability \"resolve\", so tag lookups bypass the agent; add it",
                  "D43"});
  } else {
    add_good("; ctr needs --hosts-dir " + found.config_path);
  }
  return {};
}

Result<> check_mirror(const runtime::HostFiles& files, const std::filesystem::path& root, const runtime::Runtime& one,
                      std::uint16_t port, Findings& findings) {
  if (one.name == "containerd") return check_containerd(files, root, one.main_file, port, findings);
  KR_TRY(const runtime::Content text, files.read(one.main_file));
  const char* const id = one.name == "docker" ? "D45" : "D46";
  if (text.value_or("").contains(fmt::format(":{}", port))) {
    findings.add({Finding::Kind::kGood, one.name, one.main_file + " names the agent", id});
  } else if (one.name == "docker" && !files.written(one.name).empty()) {
    findings.add({Finding::Kind::kNote, one.name,
                  "only hosts.toml files name the agent; they need version 28 or later with containerd's image store",
                  id});
  } else {
    findings.add(
        {Finding::Kind::kNote, one.name, one.main_file + " does not name the agent as a mirror", id, kConfigure});
  }
  return {};
}

/// Of the runtimes that `kraken runtime configure` has set up.
Result<> check_drift(Remote& remote, const runtime::HostFiles& files, std::uint16_t port, Findings& findings) {
  std::vector<std::string> configured;
  for (const runtime::Runtime& one : runtime::runtimes())
    if (!files.written(one.name).empty()) configured.push_back(one.name);
  if (configured.empty()) return {};
  const auto listed =
      remote.get("127.0.0.1", port, std::string(api::kAgentApi.registries.path), std::chrono::seconds(10));
  KR_TRY(const auto selection, runtime::select_registries(files, port, listed, {}, true));
  KR_TRY(const auto changes, runtime::plan_changes(files, configured, &selection.mirror));
  for (const runtime::FileChange& change : changes.files)
    findings.add({Finding::Kind::kBad, change.runtime->name,
                  change.path + " does not match the list of mirrored registries", "D43", kConfigure});
  return {};
}

}  // namespace

void check_runtimes(Remote& remote, const std::filesystem::path& root, std::uint16_t port, Findings& findings) {
  const auto files = runtime::HostFiles::open(root);
  if (!files) return findings.skipped("runtime", files.error().detail);
  for (const runtime::Runtime& one : runtime::runtimes()) {
    if (std::ranges::none_of(one.signs, [&](const std::string& path) { return files->exists(path); })) continue;
    auto checked = check_mirror(*files, root, one, port, findings);
    if (checked && one.name == "containerd") checked = check_unpacking(*files, root, one.main_file, findings);
    if (!checked) findings.skipped("runtime", checked.error().detail);
  }
  if (const auto checked = check_drift(remote, *files, port, findings); !checked)
    findings.skipped("runtime", checked.error().detail);
}

void check_bypass(const std::filesystem::path& root, const std::string& metrics, Findings& findings) {
  const auto started = metric_sum(metrics, "process_start_time_seconds");
  if (!started || metric_sum(metrics, "kraken_pull_duration_seconds_count") != 0.0) return;
  const auto now = static_cast<double>(std::time(nullptr));
  const double since = std::max(*started, now - 24 * 3600);
  const auto store = root / "var/lib/containerd/io.containerd.content.v1.content/blobs/sha256";
  std::size_t stored = 0;
  std::error_code ec;
  for (std::filesystem::directory_iterator at(store, ec), end; !ec && at != end; at.increment(ec))
    if (struct stat blob{}; ::stat(at->path().c_str(), &blob) == 0 && static_cast<double>(blob.st_mtime + 1) > since)
      ++stored;
  if (ec == std::errc::permission_denied) findings.skipped("runtime", "this user cannot read " + store.string());
  if (stored > 0)
    findings.add({Finding::Kind::kNote, "containerd",
                  fmt::format("stored {} blobs in the last {}, and requested none from this agent", stored,
                              human_duration(std::max(now - since, 1.0))),
                  "D48", "kraken runtime check"});
}

}  // namespace kraken::doctor
