#pragma once
// Asks an upstream whether a client's pull secret may read a repository. Threads: any loop.

#include "storage/backend/registry/registry_client.h"

namespace kraken::backend {

class SecretCheck {
 public:
  struct Outcome {
    int status = 0;  // 200, 401, 403, 404 or 429
    std::string challenge = {};
    bool is_certain = true;  // otherwise the repository may yet be public
  };

  /// REQUIRES: options.secrets, and no credentials.
  SecretCheck(http::Client& client, net::FilePool& files, RegistryClient::Options options)
      : client_(client, files, std::move(options)) {}

  /// `object` follows the repository in the URL. Without a secret, it tries an anonymous token. An error is an outage.
  net::Task<Outcome> run(std::string repository, std::string object, std::string secret);
  std::string full_name(const std::string& repository) const { return client_.full_name(repository); }
  void lend(const std::string& full_name, const std::string& secret) const {
    client_.options().secrets->lend(full_name, secret);
  }

 private:
  net::Task<Outcome> try_request(http::ClientRequest request, std::string repository, std::string secret);

  RegistryClient client_;
};

}  // namespace kraken::backend
