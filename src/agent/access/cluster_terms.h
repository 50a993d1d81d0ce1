#pragma once
// The nodes' last word on how an agent faces other hosts: whether the cluster is open, by which names it goes, and
// whether peers encrypt. It is kept on disk, so that it holds after a restart without nodes.
// Threads: any; `learn` and `note_failure` one at a time.

#include <atomic>
#include <filesystem>
#include <string>
#include <vector>

#include "http/own_names.h"
#include "src/agent/access/peer_access.h"
#include "src/base/message.h"
#include "src/p2p/encryption.h"

namespace kraken::agent {

class ClusterTerms {
 public:
  /// Keeps the cluster's names in `names`. The references outlive it. Blocks.
  ClusterTerms(std::filesystem::path file, const PeerAccess& access, http::OwnNames& names);

  /// Takes the response to a heartbeat. Blocks.
  Result<> learn(const api::HeartbeatReply& reply);
  /// Takes the error of a heartbeat. After a refusal, the cluster is not open to this agent. Blocks.
  Result<> note_failure(Code code);

  bool is_known() const { return is_known_; }
  bool is_open() const { return is_open_; }
  bool is_refused() const { return is_refused_; }
  /// Under that value of p2p.encryption. Until a node has told it, `auto` requires TLS if there may be private content.
  p2p::Encryption::Mode encryption(std::string_view setting) const;

 private:
  struct Terms {
    bool open = false, refused = false;
    std::string encryption{};  // empty: no node has told it
    std::vector<std::string> names{};
    void fields(this auto& s, auto each) { KR_REQUIRED(open, refused, encryption, names) }
  };
  void apply();
  Result<> apply_and_store();

  const std::filesystem::path file_;
  const PeerAccess& access_;
  http::OwnNames& names_;
  Terms terms_;
  std::string stored_;  // the file's text
  // For readers:
  std::atomic<bool> is_known_{false}, is_open_{false}, is_refused_{false};
  std::atomic<bool> knows_encryption_{false};
  std::atomic<p2p::Encryption::Mode> encryption_{p2p::Encryption::Mode::kRequired};
};

}  // namespace kraken::agent
