#pragma once
// The certificate, key and authorities of a process, as its connections use them. They are read again while it runs.
// Threads: any.

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "config/tls.h"
#include "src/base/clock.h"
#include "src/net/task.h"
#include "src/net/trust.h"

namespace kraken::metrics {
class Gauge;
}

namespace kraken::net {

struct Worker;
class FilePool;

class Certificates {
 public:
  /// `role` names the files in tls.dir: "node", "agent". kInvalidArgument names one that cannot be used, and why; where
  /// plain connections are taken all the same the log says so, and the process goes on with these alone. Blocks.
  static Result<std::shared_ptr<Certificates>> open(const config::Tls& tls, const std::string& role);

  /// Only serves, with these, and reads no file.
  static Result<std::shared_ptr<Certificates>> in_memory(const TlsFiles& files);

  /// For a connection that begins now. Null: there is no certificate, and plain connections alone.
  std::shared_ptr<const TlsServer> server() const;
  /// For who is dialled within the cluster. Null: plainly, as where there is neither a certificate nor an authority.
  std::shared_ptr<const TlsClient> client(Servers servers = Servers::kNamed) const;
  /// For a peer, which is no server of tls.name: it trusts our authorities alone, and shows what `server` does. Null
  /// where that is.
  std::shared_ptr<const TlsClient> peer_client() const;
  /// Our own in the cluster, "kraken://<cluster>/node/<label>"; "": the certificate has none.
  std::string identity() const;
  /// Shared by all connections made with these certificates.
  Trust& trust() const { return *trust_; }
  /// What `server` is made of.
  TlsFiles files() const;
  struct Root {
    std::string text;  // PEM
    std::string fingerprint;
  };
  /// The CA that has signed our certificate, by which others know the cluster. kNotFound.
  Result<Root> root() const;
  /// Whether others than this machine may come without TLS.
  bool takes_plain() const;
  /// Whether one who refuses TLS is dialled without it: while tls.server.disabled says that this network may see what
  /// passes.
  bool dials_plain() const { return tls_.server.disabled; }

  /// Looks at the files again. What cannot be used, as while they are written one after the other, changes nothing.
  /// Blocks.
  void refresh();
  /// A worker that does so every ten seconds.
  Worker watch(FilePool& pool);
  /// What is wrong, with what to do: it ends soon, or the files cannot be used. "": nothing.
  std::string problem() const;
  /// Those in use, of "server", "external", "ca" and "agents_ca". Of several CAs, the one that expires last.
  std::map<std::string, CertificateFacts> in_use() const;

 private:
  Certificates(config::Tls tls, config::Tls::End external);
  Result<> look();
  struct Files {
    TlsFiles server;
    TlsFiles client;
    TlsFiles external;
    PemFile agents_ca;
    friend bool operator==(const Files&, const Files&) = default;
  };
  Result<Files> read() const;
  Result<> take(const Files& files);
  void measure() const;

  const config::Tls tls_;            // with the paths of its folder
  const config::Tls::End external_;  // the certificate for clients outside the cluster, if any
  const std::shared_ptr<Trust> trust_ = std::make_shared<Trust>();
  mutable std::mutex mutex_;
  Files seen_;  // when they were last tried
  std::string error_;
  std::shared_ptr<const TlsServer> server_;
  TlsFiles files_;  // of server_
  std::shared_ptr<const TlsClient> client_;
  std::shared_ptr<const TlsClient> agent_client_;
  std::shared_ptr<const TlsClient> peer_client_;
  std::map<std::string, CertificateFacts> in_use_;
  std::string identity_;
  WallTime until_;
  metrics::Gauge* days_left_ = nullptr;  // null: there has not been a certificate yet
};

/// "" or when it ended, or will: from a third of its life on, at most thirty days before.
std::string about_its_end(WallTime from, WallTime until, WallTime now);

/// The files that a process uses within the cluster. If a node has its certificate in tls.dir and one from another CA
/// in tls.server, these are the former. Blocks.
config::Tls cluster_files(config::Tls tls, const std::string& role);

}  // namespace kraken::net
