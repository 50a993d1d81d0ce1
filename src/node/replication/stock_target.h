#pragma once
// A stock cluster, by its own protocol: blobs go to its origins, the tag to its build-index. Stock has no manifests
// without a tag, deletes none, and keeps a tag's first value: that one moved is an error until somebody acts there.
//
// One of our clusters may stand behind the protocol. Then it says so, and takes versions of tags here, too.
// Threads: the executor's loop. What is passed to the constructor outlives it.

#include "src/node/replication/remotes.h"
#include "src/node/replication/server.h"
#include "src/node/replication/stock_origins.h"

namespace kraken::replication {

class StockTarget final : public Target {
 public:
  StockTarget(const Remote& remote, Server& server, http::Client& client, const Content& content,
              metrics::Counter& bytes)
      : remote_(remote), server_(server), content_(content), origins_(client, server, content, bytes) {}

  net::Task<void> send(Value value) override;
  net::Task<std::optional<Digest>> find(Repository repository, std::string reference) override;
  net::Task<std::unique_ptr<backend::Download>> open(Repository repository, DigestName name,
                                                     std::uint64_t offset) override;
  /// A blob alone, to the origins at that address, if they are this cluster's. False: they are not.
  net::Task<bool> send_blob(std::string name, Digest digest, net::HostPort origin);

 private:
  net::Task<net::HostPort> origin();
  net::Task<void> send_tag(Value value, net::HostPort origin, int depth);

  const Remote& remote_;
  Server& server_;
  const Content& content_;
  StockOrigins origins_;
};

}  // namespace kraken::replication
