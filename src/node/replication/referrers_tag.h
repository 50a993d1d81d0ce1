#pragma once
// On a registry without the referrers API, whoever pushes or deletes a manifest with a subject maintains the index
// under the tag sha256-<subject> (distribution-spec, "Referrers Tag Schema"). Entries of other clients are preserved.
// Threads: the executor's loop. The server outlives it.

#include <optional>
#include <string>

#include "src/core/digest_name.h"
#include "src/net/event.h"
#include "src/node/replication/server.h"

namespace kraken::replication {

class ReferrersTags {
 public:
  explicit ReferrersTags(Server& server) : server_(server) {}

  // Both are idempotent, and do nothing for a manifest without a subject or on a registry with the API.
  net::Task<void> add(Repository repository, DigestName name, std::string body);
  /// To be called before the manifest is deleted there.
  net::Task<void> remove(Repository repository, DigestName name);

 private:
  struct Fetched {
    std::string body;
    std::string etag;
  };
  /// None for 404.
  net::Task<std::optional<Fetched>> fetch(Repository repository, std::string reference);
  net::Task<bool> has_api(Repository repository, DigestName subject);
  net::Task<void> update(Repository repository, DigestName name, std::string body, bool is_listed);

  Server& server_;
  net::Semaphore updating_{1, 1000};
};

}  // namespace kraken::replication
