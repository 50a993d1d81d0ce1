#pragma once
// The section `tls`: what a process shows and trusts. Threads: plain values.

#include <string>
#include <vector>

namespace kraken::config {

/// Every node's certificate has this name beside its addresses, so that one whose address changes is still known.
inline constexpr const char* kNodesName = "kraken";
/// The name in every enrolled agent's certificate, for clients that reach agents at translated addresses.
inline constexpr const char* kAgentsName = "kraken-agent";

/// Stock's settings, and `dir`, which stands for them all.
struct Tls {
  struct File {
    std::string path;
  };
  struct End {
    bool disabled = false;
    File cert;
    File key;
    File passphrase;
  };
  std::string dir;
  std::string name;
  std::vector<std::string> cas;
  End server;
  End client;
  bool is_generated = false;  // no YAML key: the node itself fills `dir` (exposure.h)

  bool has_certificate() const { return !dir.empty() || !server.cert.path.empty(); }
  /// With the files of `dir` where no others are named. `role` is what they are called there: "node", "agent".
  Tls with_files_of(const std::string& role) const;
};

}  // namespace kraken::config
