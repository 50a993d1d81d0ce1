#pragma once
// What all nodes know under a name: rows of shard 0, of which every node has a replica. Since version 2 of the cluster.
// Threads: any loop. The client outlives the call.

#include <string>
#include <vector>

#include "src/metadata/client.h"

namespace kraken::metadata {

/// All whose names begin so, in byte order. kLocal is what this node has applied so far.
net::Task<std::vector<state::NamedSetting>> list_settings(Client& client, std::string prefix, Read read);

net::Task<std::optional<state::SettingRow>> get_setting(Client& client, std::string name);

/// The revision that it has now; none: it was not written, since its revision is another one than the command's.
/// kUnavailable before version 2.
net::Task<std::optional<std::uint64_t>> put_setting(Client& client, state::PutSetting command);

}  // namespace kraken::metadata
