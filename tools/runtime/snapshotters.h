#pragma once
// containerd's proxy snapshotters, which fetch layers themselves and ignore its mirrors. Blocks.

#include "tools/runtime/containerd_files.h"
#include "tools/runtime/edits.h"

namespace kraken::tools::runtime {

/// Adds the agent to the mirrors of stargz-snapshotter and SOCI, and notes the layers that bypass it all the same.
Result<> edit_snapshotters(const HostFiles& files, const PullMode& mode, const Mirror& mirror, Edits& edits);

/// One sentence for each reason why layers of these registries bypass the agent on `port` now.
Result<std::vector<std::string>> find_bypasses(const HostFiles& files, const PullMode& mode,
                                               const std::set<std::string>& registries, std::uint16_t port);

/// What makes a change take effect, if `path` is a snapshotter's file.
std::optional<std::string> snapshotter_activation(const std::string& path);

}  // namespace kraken::tools::runtime
