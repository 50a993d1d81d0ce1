#pragma once
// HTTP for the subcommands: one loop, one client, calls that wait. Threads: one at a time.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "http/client.h"
#include "tools/client/target.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "tools/credentials.h"

namespace kraken::tools {

using client::parse_target;
using client::Target;

struct Reply {
  int status = 0;
  http::Headers headers;
  std::string body;
};

class Caller {
 public:
  /// Presents the saved login to its cluster, unless KRAKEN_CERT is set, and a certificate to all others (credentials.h).
  explicit Caller(net::Servers servers);
  Caller() : Caller(net::Servers::kNamed) {}
  /// For all further requests, also to the cluster's other nodes. find_asked passes on what the user wrote.
  void use(client::Scheme scheme);
  /// Whether something listens there.
  Result<> accepts(const Target& target, Duration timeout);
  /// The same, through the forward proxy if requests would take it.
  Result<> reaches(const Target& target, Duration timeout);
  /// A login that was saved for another node of the target's cluster.
  std::optional<Login> login_of_cluster(const Target& target);
  /// Any status is a success. A body of more than 64 MB is kTooLarge.
  Result<Reply> call(http::ClientRequest request);
  /// GET; a status other than 200 is an error that carries the server's sentence.
  Result<std::string> get(const std::string& host, std::uint16_t port, const std::string& target, Duration timeout = std::chrono::seconds(10));
  /// GET that hands the body out in pieces, as it comes.
  Result<Reply> fetch(http::ClientRequest request, std::function<Result<>(std::string_view)> each);

 private:
  using How = std::function<net::Task<Reply>(http::Client&, http::ClientRequest)>;
  Result<Reply> send(http::ClientRequest request, const How& how);
  Result<Reply> send_without_login(const Target& target, http::ClientRequest request, const How& how);
  /// Sends it as it is, directly or through the forward proxy.
  Result<Reply> run(http::ClientRequest request, const How& how);
  bool is_proxied(const Target& target);

  const net::Servers servers_;
  client::Scheme scheme_ = client::Scheme::kAny;
  std::optional<Login> login_;
  std::string login_host_;  // that login_ is presented to
  std::set<std::string> strangers_;  // addresses for which login_of_cluster has found none
  std::shared_ptr<const net::TlsClient> login_tls_;
  std::optional<std::string> login_ca_;  // outlasts login_: the cluster's other nodes have TLS too
  std::map<std::string, std::shared_ptr<const net::TlsClient>> tls_;  // by address, for requests without a login
  std::map<std::string, bool> proxied_;  // by address
  net::Loop loop_;
  net::FilePool pool_;
  http::Client client_;
  http::Client proxy_client_{pool_, http::outbound()};
};

/// An answer that is not what was wanted, as an error: the sentence of OCI's error body where there is one, else the body.
Error error_of(const Reply& reply, std::string_view what);

}  // namespace kraken::tools
