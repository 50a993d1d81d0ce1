#pragma once
// hosts.toml files, in the directories of containerd's config_path or in Docker's.

#include "tools/runtime/edits.h"

namespace kraken::tools::runtime {

inline constexpr const char* kDockerHosts = "/etc/docker/certs.d";

/// Those below `roots` that would exist without our files.
std::vector<std::string> site_directories(const HostFiles& files, const std::vector<std::string>& roots);

/// Adds the agent to the settings that apply to each registry. All files are written to the first of `roots`.
/// The registries in `exempt` get the agent only if their settings already list a host.
Result<> edit_hosts(const HostFiles& files, const std::vector<std::string>& roots, const Mirror& mirror, Edits& edits,
                    const std::set<std::string>& exempt = {});

/// Repeats in the first of `roots` what the others configure, with paths to their certificates. Files that `edits`
/// already has stay as they are.
Result<> gather_in_first_root(const HostFiles& files, const std::vector<std::string>& roots, Edits& edits);

/// One of the site's hosts.toml files that sends pulls to another host, or "".
Result<std::string> find_site_mirror(const HostFiles& files, const std::vector<std::string>& roots,
                                     const Mirror& mirror);

}  // namespace kraken::tools::runtime
