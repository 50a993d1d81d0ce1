#include "tools/runtime/snapshotters.h"

#include <algorithm>
#include <array>

#include "src/registry/oci/mirror_request.h"

namespace kraken::tools::runtime {
namespace {

/// Neither sends `?ns=`, so a mirror's entry has to name the registry.
struct Snapshotter {
  std::string_view name;
  std::string_view program;
  /// The lines of the agent's entry among the registry's mirrors.
  std::string (*entry)(const Mirror& mirror, const std::string& registry);

  std::string file() const { return fmt::format("/etc/{}/config.toml", program); }
};

/// It takes headers, but no path.
std::string stargz_entry(const Mirror& mirror, const std::string& registry) {
  std::string lines = fmt::format("  host = \"{}\"\n  insecure = true\n", mirror.agent());
  if (mirror.is_own(registry)) return lines;
  return lines + fmt::format("  header = {{{} = \"{}\", {} = \"true\"}}\n", registry::kRegistryHeader, registry,
                             registry::kUpstreamOnlyHeader);
}

/// It takes a path, but no headers. With `insecure` it would also use plain HTTP for the registry itself.
std::string soci_entry(const Mirror& mirror, const std::string& registry) {
  const std::string path = mirror.is_own(registry) ? "" : "/v2/" + registry::mirror_path(registry, true);
  return fmt::format("  host = \"http://{}{}\"\n", mirror.agent(), path);
}

constexpr std::array kSnapshotters{Snapshotter{"stargz", "containerd-stargz-grpc", stargz_entry},
                                   Snapshotter{"soci", "soci-snapshotter-grpc", soci_entry}};

/// Null for any other program.
const Snapshotter* snapshotter_of(const PullMode::Proxy& proxy) {
  const auto* const found = std::ranges::find_if(kSnapshotters, [&](const Snapshotter& one) {
    return proxy.name == one.name || proxy.socket.contains(one.program);
  });
  return found == kSnapshotters.end() ? nullptr : found;
}

std::string unknown_snapshotter(const PullMode::Proxy& proxy) {
  return fmt::format("layers that the snapshotter {} streams bypass the agent, unless its own settings name it",
                     proxy.name);
}

/// Empty unless SOCI's settings turn on the mode in which it ignores mirrors.
std::string soci_parallel_mode(const toml::table& settings, std::uint16_t port) {
  const auto mode = settings["pull_modes"]["parallel_pull_unpack"];
  if (!mode["enable"].value_or(false) && !mode["experimental_parallel_pull_as_fallback"].value_or(false)) return "";
  return fmt::format(
      "SOCI 0.15 ignores all mirrors in its parallel pull mode, so those layers bypass the agent; turn off "
      "pull_modes.parallel_pull_unpack, or name images localhost:{}/REPOSITORY",
      port);
}

/// A container's read fails with EIO once the retries are used up, by default after less than two seconds. These last
/// 18 to 35 seconds, in which an agent can restart. A pull waits as long before it turns to the registry.
Result<> raise_stargz_retries(const std::string& path, std::string& text, const toml::table& settings) {
  if (settings["blob"]["max_retries"].value_or(0) != 0) return {};
  KR_CHECK(set_toml(path, text, {"blob"}, "max_retries", "10"));
  return settings["blob"]["max_wait_msec"] ? Result<>() : set_toml(path, text, {"blob"}, "max_wait_msec", "5000");
}

Result<> edit_snapshotter(const HostFiles& files, const Snapshotter& snapshotter, bool is_used, const Mirror& mirror,
                          Edits& edits) {
  const std::string path = snapshotter.file();
  if (files.is_read_only(path)) {
    if (is_used)
      edits.notes.push_back(fmt::format(
          "warning: layers that {} fetches bypass the agent, because {} is read-only here; with the chart, set "
          "runtime.snapshotter={}",
          snapshotter.program, path, snapshotter.name));
    return {};
  }
  KR_TRY(std::string text, files.text_to_edit(path));
  KR_TRY(const toml::table settings, parse_toml(path, text));
  for (const std::string& registry : mirror.registries)
    KR_CHECK(prepend_toml(path, text, {"resolver", "host", registry, "mirrors"}, snapshotter.entry(mirror, registry)));
  if (snapshotter.name == "stargz") KR_CHECK(raise_stargz_retries(path, text, settings));
  edits.files[path] = text;
  if (!is_used) return {};
  if (const std::string warning = soci_parallel_mode(settings, mirror.port); !warning.empty())
    edits.notes.push_back("warning: " + warning);
  if (mirror.is_for_all)
    edits.notes.push_back(fmt::format("{} has no mirror for all registries, so it uses the agent only for {}",
                                      snapshotter.program, fmt::join(mirror.registries, ", ")));
  return {};
}

}  // namespace

Result<> edit_snapshotters(const HostFiles& files, const PullMode& mode, const Mirror& mirror, Edits& edits) {
  for (const PullMode::Proxy& proxy : mode.proxies) {
    if (const Snapshotter* const known = snapshotter_of(proxy)) {
      KR_CHECK(edit_snapshotter(files, *known, proxy.is_used, mirror, edits));  // nerdctl and Docker may choose it too
    } else if (proxy.is_used) {
      edits.notes.push_back(unknown_snapshotter(proxy));
    }
  }
  return {};
}

Result<std::vector<std::string>> find_bypasses(const HostFiles& files, const PullMode& mode,
                                               const std::set<std::string>& registries, std::uint16_t port) {
  std::vector<std::string> reasons;
  for (const PullMode::Proxy& proxy : mode.proxies) {
    if (!proxy.is_used) continue;
    const Snapshotter* const known = snapshotter_of(proxy);
    if (known == nullptr) {
      reasons.push_back(unknown_snapshotter(proxy));
      continue;
    }
    const std::string path = known->file();
    KR_TRY(const Content text, files.read(path));
    KR_TRY(const toml::table settings, parse_toml(path, text.value_or("")));
    std::set<std::string> missing = registries;
    std::erase_if(missing, [&](const std::string& registry) {
      const std::string first = settings["resolver"]["host"][registry]["mirrors"][0]["host"].value_or("");
      return registry == "_default" || registry == "*" || first.contains(fmt::format(":{}", port));
    });
    if (std::string warning = soci_parallel_mode(settings, port); !warning.empty()) {
      reasons.push_back(std::move(warning));
    } else if (!missing.empty()) {
      reasons.push_back(fmt::format("{} fetches the layers of {} without the agent, because {} does not name it first",
                                    known->program, fmt::join(missing, ", "), path));
    } else if (!proxy.socket.empty() && files.exists(proxy.socket) && files.is_newer(path, proxy.socket)) {
      reasons.push_back(fmt::format("{} has changed since the snapshotter started, so layers may bypass the agent; {}",
                                    path, snapshotter_activation(path).value_or("")));
    }
  }
  return reasons;
}

std::optional<std::string> snapshotter_activation(const std::string& path) {
  for (const Snapshotter& one : kSnapshotters)
    if (one.file() == path)
      return fmt::format("drain this host and restart {}; a restart breaks its running containers", one.program);
  return std::nullopt;
}

}  // namespace kraken::tools::runtime
