#pragma once
// Keeps node.crt in a generated tls.dir current. The node signs it with the CA's key, so it needs no other node,
// however long it was stopped. Threads: any.

#include <mutex>
#include <string>
#include <vector>

#include "config/host.h"
#include "src/net/task.h"
#include "src/net/workers.h"
#include "src/node/access/founding/tls_directory.h"

namespace kraken::net {
class FilePool;
}

namespace kraken::access {

class Renewal {
 public:
  Renewal(const config::NodeConfig& config, std::string label);

  /// Takes effect at the next `run`.
  void set_registry_names(std::vector<std::string> names);
  /// Issues a certificate unless the present one has exactly this node's names and a third of its life left. It keeps
  /// the key, so that a pin stays valid and a revoked key stays revoked. A failure is only logged while the present
  /// certificate is valid. Blocks.
  Result<> run(WallTime now = system_clock().wall(), const config::HostIdentity& host = config::host_identity());
  /// `run`, with the error in the log.
  void refresh();
  /// A worker that renews every minute.
  net::Worker watch(net::FilePool& pool);

 private:
  std::vector<std::string> names(const config::HostIdentity& host) const;

  const TlsDirectory directory_;
  const std::string label_;
  const std::string bound_host_;  // node.host
  std::string member_host_;       // at which the other nodes reach this one
  std::mutex mutex_;              // guards the next one, and the files
  std::vector<std::string> registry_names_;
};

}  // namespace kraken::access
