#pragma once
// Blobs to the origins of a stock cluster, by stock's chunked upload. Threads: the loop of the caller. What is passed
// to the constructor outlives it.

#include <string>
#include <vector>

#include "http/client.h"
#include "src/api/request_for.h"
#include "src/base/metrics.h"
#include "src/net/dial.h"
#include "src/node/replication/content.h"
#include "src/node/replication/server.h"

namespace kraken::replication {

/// A request to one of Uber Kraken's routes, without its host.
http::ClientRequest to_stock(api::Request request);

class StockOrigins {
 public:
  /// `build_index`: by its host is judged where origins that it names may be; they get its TLS too.
  StockOrigins(http::Client& client, const Server& build_index, const Content& content, metrics::Counter& bytes)
      : client_(client), build_index_(build_index), content_(content), bytes_(bytes) {}

  /// Those that are to keep the blob, the best first, as `origin` says.
  net::Task<std::vector<net::HostPort>> locations(net::HostPort origin, Digest digest);
  /// `name`: stock's namespace, by which it chooses a backend. Nothing is sent that is there.
  net::Task<void> send(net::HostPort origin, std::string name, Digest digest);
  net::Task<std::unique_ptr<backend::Download>> open(net::HostPort origin, std::string name, Digest digest,
                                                     std::uint64_t offset);

 private:
  net::Task<http::ClientResponse> ask(net::HostPort at, http::ClientRequest request);
  net::Task<void> send_to(net::HostPort at, std::string name, Digest digest, std::uint64_t size);

  http::Client& client_;
  const Server& build_index_;
  const Content& content_;
  metrics::Counter& bytes_;
};

}  // namespace kraken::replication
