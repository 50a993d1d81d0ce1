#pragma once
// Blobs on a web server, which are only read: each at one URL, with its digest's hexadecimal digits in it.

#include "http/client.h"
#include "http/url.h"
#include "storage/backend/backend.h"
#include "storage/backend/redirect.h"

namespace kraken::backend {

class HttpFiles final : public Backend {
 public:
  struct Options {
    http::Url url;                                // "%s" stands in its target, once, for the key
    std::shared_ptr<const net::TlsClient> tls;    // for https
    Duration timeout = std::chrono::seconds(30);  // without an answer
    Elsewhere elsewhere = {};
  };
  /// `client` outlives it.
  HttpFiles(http::Client& client, Options options) : client_(client), options_(std::move(options)) {}

  net::Task<Object> stat(std::string key) override;
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  net::Task<std::unique_ptr<Download>> open_range(std::string key, std::uint64_t offset, std::uint64_t length) override;
  // kUnsupported.
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;

 private:
  /// Any answer. `range` as the header has it, or "".
  net::Task<http::ClientResponse> ask(http::Method method, std::string key, std::string range);

  http::Client& client_;
  const Options options_;
};

}  // namespace kraken::backend
