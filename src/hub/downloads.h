#pragma once
// Sends files to the hub's clients. They differ from container runtimes in three ways: one 503 fails their download,
// they wait only ten seconds for headers, and they verify nothing but the length. Threads: any loop.

#include "http/exchange.h"
#include "src/artifact/files.h"
#include "src/base/ttl_cache.h"
#include "src/registry/registry.h"

namespace kraken::hub {

class Downloads {
 public:
  using Open = std::function<net::Task<std::unique_ptr<registry::BlobSource>>()>;

  /// The file, or one range of it.
  net::Task<> send(http::Exchange& exchange, http::Headers headers, artifact::File file, Open open);

 private:
  struct Transfer;

  net::Task<> attempt(Transfer& transfer);

  /// Blobs whose source failed after a client got part of them. That part may be wrong, and a resume would complete it.
  TtlCache<bool> suspect_{10'000};
};

}  // namespace kraken::hub
