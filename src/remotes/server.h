#pragma once
// Requests to one remote, with the login that it wants. Threads: the executor's loop. What is passed to the constructor
// outlives it.

#include <functional>
#include <map>
#include <string>

#include "http/client.h"
#include "storage/backend/registry/registry.h"

namespace kraken::remotes {

class Server {
 public:
  Server(http::Client& client, backend::Registry::Options options)
      : client_(client), options_(std::move(options)), registry_(client, options_) {}

  const std::string& host() const { return options_.address.host; }
  /// Null: it is spoken to plainly.
  std::shared_ptr<const net::TlsClient> tls() const {
    return options_.address.scheme == "https" ? options_.tls : nullptr;
  }
  /// The answer to GET /v2/ without a login, whatever it is.
  net::Task<http::ClientResponse> greet();
  /// Any answer; one that wants a login gets it, once. `request` needs a method, a target, headers and a body. A body
  /// that is made while it is sent is not sent twice, so a login that has ended is made anew before it; where it is
  /// wanted all the same, the 401 is the answer, and the next request has the login.
  net::Task<http::ClientResponse> ask(http::ClientRequest request, std::string repository);
  /// The same; any answer but 2xx is an error that says what the remote said.
  net::Task<http::ClientResponse> ask_well(http::ClientRequest request, std::string repository);
  /// What follows /v2/, as backend::Registry reads it.
  net::Task<std::unique_ptr<backend::Download>> open(std::string key, std::uint64_t offset) {
    return registry_.open(std::move(key), offset);
  }
  /// Where a Location leads, which must be on this server: logins go nowhere else. kDenied, kProtocol.
  Result<std::string> target_of(const http::ClientResponse& response) const;

 private:
  void address(http::ClientRequest& request) const;
  /// With what `refused` wants. The header's value.
  net::Task<std::string> log_in(const http::ClientResponse& refused, std::string repository);
  /// What the last request on the repository had; "": none, or it has ended.
  std::string login_of(const std::string& repository) const;

  http::Client& client_;
  const backend::Registry::Options options_;
  backend::Registry registry_;                             // reads, and makes logins
  std::map<std::string, backend::Registry::Login> known_;  // by repository; at most kLoginsMax
};

/// A request without a body.
http::ClientRequest request_of(http::Method method, std::string target);

}  // namespace kraken::remotes
