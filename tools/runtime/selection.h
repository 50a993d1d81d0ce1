#pragma once
// Which registries a host mirrors: those that the cluster lists, and those that were chosen on the host. Blocks.

#include "tools/runtime/edits.h"

namespace kraken::tools::runtime {

struct Selection {
  Mirror mirror;
  std::string choices;  // for HostFiles::save_choices
  std::vector<std::string> notes;
};

/// `listed` is /registries of the agent on `port`. `chosen` replaces the host's earlier choice, unless it is empty.
/// kUnavailable if the agent or the cluster cannot tell.
Result<Selection> select_registries(const HostFiles& files, std::uint16_t port, const Result<std::string>& listed,
                                    std::set<std::string> chosen, bool adds_cluster_list);

}  // namespace kraken::tools::runtime
