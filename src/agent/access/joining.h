#pragma once
// How this host comes to a certificate of the cluster, and keeps it: by a token or the shared secret once, then by the
// certificate that it has. The key never leaves the folder. Threads: one loop.

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "config/config.h"
#include "src/api/messages/join.h"
#include "src/core/join_token.h"
#include "src/net/dial.h"
#include "src/net/task.h"
#include "src/net/tls.h"
#include "src/net/workers.h"

namespace kraken::net {
class FilePool;
}

namespace kraken::agent {

class Joining {
 public:
  struct Options {
    std::function<std::vector<net::HostPort>()> nodes;  // any of them will do; may block
    std::string folder;                                 // tls.dir: agent.key, agent.crt, ca.crt
    std::string label;                                  // the name that the cluster is to know this host by
    std::optional<JoinToken> token;
    std::string shared_secret;                // "": none
    std::vector<std::string> addresses = {};  // to be included in the certificate
  };
  /// `pool` outlives it.
  Joining(Options options, net::FilePool& pool) : options_(std::move(options)), pool_(pool) {}

  /// Until there is a certificate in the folder that has not ended. Nodes that do not answer are asked again, for ten
  /// minutes. kDenied, kInvalidArgument, kUnsupported: in vain, with the sentence for the user.
  net::Task<void> join();
  /// The worker that renews the certificate at two thirds of its life, or when the cluster's CAs change. `taken` hears
  /// of each new one, on a thread that may block. A certificate that was issued by hand is left alone.
  net::Worker renewal(std::function<void()> taken);

 private:
  struct Held;
  struct Renewal;
  net::Task<Held> held();
  net::Task<void> renew_if_due(Renewal& state);
  /// By the one way or the other, at the first node that does it.
  net::Task<void> ask_all(bool renews);
  net::Task<void> renew();
  /// Replaces a certificate that was issued for another name, as on a cloned disk. False: there was no need or no way.
  net::Task<bool> enroll_as_itself();
  net::Task<void> join_at(net::HostPort node);
  net::Task<void> renew_at(net::HostPort node);
  net::Task<net::PemFile> key();
  net::Task<net::TlsFiles> own_files();
  net::Task<bool> is_outdated();
  net::Task<void> take(api::AgentCertificate answer, std::vector<net::PemFile> trusted);

  const Options options_;
  net::FilePool& pool_;
};

/// A message if an enrolled agent's certificate is not for `label`, and otherwise "".
std::string identity_problem(const net::PemFile& certificate, const std::string& label);

/// `named` ("host" or "host:port"; may be empty), then the nodes that the configuration has, beginning with any of
/// them.
std::vector<net::HostPort> nodes_to_join(const config::AgentConfig& config, const std::string& named);

}  // namespace kraken::agent
