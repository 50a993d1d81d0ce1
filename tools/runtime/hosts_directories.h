#pragma once
// containerd's hosts.toml files, in the directories of config_path.

#include "tools/runtime/edits.h"

namespace kraken::tools::runtime {

/// Adds the agent to the settings that apply to each registry. All files are written to the first of `roots`.
Result<> edit_hosts(const HostFiles& files, const std::vector<std::string>& roots, const Mirror& mirror, Edits& edits);

/// Repeats in the first of `roots` what the others configure, with paths to their certificates. Files that `edits`
/// already has stay as they are.
Result<> gather_in_first_root(const HostFiles& files, const std::vector<std::string>& roots, Edits& edits);

/// One of the site's hosts.toml files that sends pulls to another host, or "".
Result<std::string> find_site_mirror(const HostFiles& files, const std::vector<std::string>& roots,
                                     const Mirror& mirror);

}  // namespace kraken::tools::runtime
