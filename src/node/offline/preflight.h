#pragma once
// What runs before a node opens, and in the commands that check its configuration without starting it.

#include <functional>
#include <string>
#include <vector>

#include "config/load.h"
#include "src/base/error.h"
#include "src/base/file.h"

namespace kraken::kv {
class View;
}
namespace kraken::net {
class Loops;
struct OwnAddressOptions;
}  // namespace kraken::net

namespace kraken::offline {

/// Checks what the configuration needs besides itself: a token, users, issuers' keys, the audit log, certificates and
/// secret files. A secret file that is missing or unreadable passes, because it may be mounted later. Blocks.
Result<> check_node_files(const config::NodeConfig& config);
/// For `kraken doctor`: each fault of the users file, the issuers' keys and the audit log, even a full disk. Blocks.
std::vector<Error> check_access_files(const config::Access& access);

/// What the node listens on. The hashstate decides what the others dial.
net::OwnAddressOptions address_options(const config::NodeConfig& config, const std::vector<config::Member>& members);

/// Brings the cluster's CA into a generated tls.dir, and returns the lock of that directory, which must outlive the
/// node. `pause` hears what the node waits for and sleeps; if it returns false, this ends with kCancelled. Blocks.
Result<UniqueFd> obtain_keys(const config::NodeConfig& config, const std::string& label, net::Loops& loops,
                             const std::function<bool(const std::string& waits_for)>& pause);

/// Whether the node's data allows its label, shards and `access` section, as a start would find: kDenied if not. The
/// node may be running. Passes if there is no data, or if it cannot be read and `access` is safe with any. Blocks.
Result<> check_data(const config::NodeConfig& config);

/// kDenied if the store is of another node, or has another number of shards. An empty `label` fits any.
Result<> check_owner(const config::NodeConfig& config, const std::string& label, const kv::View& store);

}  // namespace kraken::offline
