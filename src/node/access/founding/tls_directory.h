#pragma once
// The generated tls.dir of a node (config::Tls::is_generated), and the data's record that its cluster has a CA.
// Every file has mode 0600 and is replaced atomically. Blocks.

#include <filesystem>

#include "config/config.h"
#include "src/base/file.h"
#include "src/net/issue.h"

namespace kraken::access {

/// What all nodes of a cluster share.
struct ClusterKeys {
  net::Issued root;
  net::Issued agents;  // the intermediate CA that enrolls them

  static Result<ClusterKeys> create(WallTime now);
  /// The root, to issue with.
  net::TlsFiles signer() const;
};

class TlsDirectory {
 public:
  explicit TlsDirectory(const config::NodeConfig& config);

  const std::filesystem::path& path() const { return path_; }
  /// Creates the directory, and keeps other nodes out of it until the descriptor is closed.
  Result<UniqueFd> lock() const;

  /// The error names a file that is missing or corrupt.
  Result<ClusterKeys> read() const;
  /// Writes ca.crt last, so that a crash leaves either all keys or no CA. Never replaces another CA.
  Result<> store(const ClusterKeys& keys) const;

  /// Whether this node or its data has ever had a CA. Agents and clients may trust that one, so no other is created.
  Result<bool> had_authority() const;
  /// Notes it in the metadata directory, which may outlive this one. Also for a CA that was not generated.
  Result<> record_authority(const std::string& certificate) const;
  const std::filesystem::path& record_path() const { return record_; }

 private:
  std::filesystem::path path_;
  std::filesystem::path record_;
};

}  // namespace kraken::access
