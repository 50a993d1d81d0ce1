#pragma once
// What other hosts get from a process. A node serves them only with logins, or if its owner has set `access.open`
// (docs/start/cluster.md). Errors: kInvalidArgument, with the ways on. Threads: any. No name is looked up.

#include "config/config.h"
#include "config/tree.h"

namespace kraken::config {

/// A shorter `cluster.token` cannot found a secured cluster.
inline constexpr std::size_t kClusterTokenBytesMin = 16;

/// Whether the node's address, or that of any member, is not a loopback address. A name counts as another host, because
/// it may resolve differently later. Otherwise the node listens on loopback alone.
bool serves_other_hosts(const NodeConfig& config);

/// Completes `access` and `tls` from the node's addresses, KRAKEN_OPEN and ENABLE_AUTH. `file` is what set `config`.
Result<> settle_exposure(NodeConfig& config, const Tree& file, const Environment& environment);
/// Removes from a printed configuration what would not load again with the same meaning.
void drop_implied(Tree& printed, const NodeConfig& config);

/// Whether the settings of `access`, `tls` and `p2p` fit each other and the addresses.
Result<> check_exposure(const NodeConfig& config);
Result<> check_exposure(const AgentConfig& config);
/// Whether nodes that generate their certificates have labels that fit into them, and a secret to know each other by.
/// Only a node that is to run needs that, so a command may read the file without its secrets.
Result<> check_token(const NodeConfig& config);

/// Ends a message for the owner of a cluster that may have been open so far.
inline constexpr std::string_view kWayToOpen =
    "To let every host that reaches the node read, write and administer, set access.open: true, as in the line "
    "`access: {open: true}`";

}  // namespace kraken::config
