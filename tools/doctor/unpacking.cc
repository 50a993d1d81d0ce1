#include "tools/doctor/unpacking.h"

#include <algorithm>
#include <array>
#include <sstream>

#include "tools/doctor/programs.h"
#include "tools/runtime/containerd_files.h"

namespace kraken::doctor {
namespace {

using Version = std::array<int, 3>;

constexpr Version kWithIgzip{2, 0, 0};
constexpr Version kWithParallelUnpack{2, 2, 0};
constexpr Version kWithSafeParallelUnpack{2, 2, 3};
constexpr const char* kStartsGuide = "see docs/guides/preheat.md";

/// From "containerd github.com/containerd/containerd/v2 v2.2.1 COMMIT".
std::optional<Version> version_of(const std::filesystem::path& program) {
  std::istringstream words(output_of({program.string(), "--version"}).value_or(""));
  std::string name;
  words >> name >> name >> std::ws;
  if (words.peek() == 'v') words.ignore();
  Version version{};
  char dot = 0;
  words >> version[0] >> dot >> version[1] >> dot >> version[2];
  return words ? std::optional(version) : std::nullopt;
}

}  // namespace

Result<> check_unpacking(const tools::runtime::HostFiles& files, const std::filesystem::path& root,
                         const std::string& main_file, Findings& findings) {
  KR_TRY(const auto mode, tools::runtime::read_pull_mode(files, main_file, false));
  if (std::ranges::any_of(mode.proxies, [&](const auto& proxy) { return proxy.name == mode.snapshotter; })) return {};
  const auto program = find_program(files, "containerd");
  const auto version = program ? version_of(root / program->substr(1)) : std::nullopt;
  // Without a version, the notes name the ones that they apply to.
  const auto may_have = [&](const Version& first) { return !version || *version >= first; };
  const auto note = [&](const char* id, const std::string& text) {
    findings.add({Finding::Kind::kNote, "containerd", fmt::format("{}; {}", text, kStartsGuide), id});
  };

  if (may_have(kWithIgzip) && !find_program(files, "igzip"))
    note("D47", "version 2.0 and later unpack faster with igzip, which was not found; install the package isal");
  if (!mode.slowdown().empty()) {
    note("D49", mode.slowdown());
  } else if (!mode.asks_parallel_unpack && may_have(kWithSafeParallelUnpack)) {
    note("D49", "layers are unpacked one at a time; with version 2.2.3 or later, set max_concurrent_unpacks" +
                    (mode.local_pull_key.empty() ? "" : " and remove " + mode.local_pull_key));
  } else if (mode.asks_parallel_unpack && !may_have(kWithParallelUnpack)) {
    note("D49", "max_concurrent_unpacks has no effect before version 2.2");
  } else if (mode.asks_parallel_unpack && !may_have(kWithSafeParallelUnpack) && mode.snapshotter == "overlayfs") {
    note("D49", "before version 2.2.3, max_concurrent_unpacks keeps files that a layer deletes; upgrade containerd");
  }
  return {};
}

}  // namespace kraken::doctor
