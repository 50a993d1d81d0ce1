#pragma once
// Requests to one remote. Threads: the executor's loop. What is passed to the constructor outlives it.

#include <string>

#include "http/client.h"
#include "src/core/names.h"
#include "storage/backend/registry/registry.h"
#include "storage/backend/registry/upload_session.h"

namespace kraken::replication {

class Server {
 public:
  Server(http::Client& client, net::FilePool& files, backend::Registry::Options options)
      : registry_(client, files, std::move(options)), options_(registry_.client().options()) {}

  const std::string& host() const { return options_.address.host; }
  /// Null for plain HTTP.
  std::shared_ptr<const net::TlsClient> tls() const {
    return options_.address.scheme == "https" ? options_.tls : nullptr;
  }
  /// The repository's name at the remote.
  std::string name_of(const Repository& repository) const { return options_.prefix + repository.str(); }
  /// "/v2/<name>/<rest>".
  std::string path(const Repository& repository, std::string_view rest) const {
    return fmt::format("/v2/{}/{}", name_of(repository), rest);
  }

  // See backend::RegistryClient.
  net::Task<http::ClientResponse> greet() { return registry_.client().greet(); }
  net::Task<http::ClientResponse> ask(http::ClientRequest request, std::string repository) {
    return registry_.client().send(std::move(request), std::move(repository));
  }
  /// As `ask`, but any status other than 2xx is an error.
  net::Task<http::ClientResponse> ask_well(http::ClientRequest request, std::string repository);
  /// See backend::Registry.
  net::Task<std::unique_ptr<backend::Download>> open(std::string key, std::uint64_t offset) {
    return registry_.open(std::move(key), offset);
  }
  /// Returns a session that has not started yet.
  backend::UploadSession upload_to(const Repository& repository);

 private:
  backend::Registry registry_;
  const backend::Registry::Options& options_;
};

/// A request without a body.
http::ClientRequest request_of(http::Method method, std::string target);

}  // namespace kraken::replication
