#pragma once
// A blob into a repository of a registry, by the distribution-spec: asked for, mounted, or sent in chunks that go on
// from where the registry says it stands. Threads: the executor's loop. What is passed to the constructor outlives it.

#include <map>
#include <set>
#include <string>

#include "src/base/metrics.h"
#include "src/remotes/content.h"
#include "src/remotes/server.h"

namespace kraken::remotes {

class Uploads {
 public:
  Uploads(Server& server, const Content& content, metrics::Counter& bytes)
      : server_(server), content_(content), bytes_(bytes) {}

  /// Of several that send one blob at the same time, the others wait, and find it there. kPending: this cluster does
  /// not have it now. `name` is what the manifest calls it.
  net::Task<void> send(Repository repository, Digest digest, DigestName name);

 private:
  struct Session {
    std::string target;
    std::uint64_t offset = 0;  // bytes that are there
  };
  using Upload = std::pair<Repository, Digest>;
  net::Task<void> send_missing(Repository repository, Digest digest, DigestName name);
  /// nullopt: it was mounted, and nothing is left to do.
  net::Task<std::optional<Session>> begin(Repository repository, Digest digest, DigestName name);
  /// All that follows `session`.
  net::Task<void> send_rest(std::string repository, Session& session, Digest digest, std::uint64_t size);
  net::Task<void> send_chunk(std::string repository, Session& session, Digest digest, std::uint64_t bytes);
  net::Task<void> look_up(std::string repository, Session& session);

  Server& server_;
  const Content& content_;
  metrics::Counter& bytes_;
  std::set<Digest> busy_;
  std::map<Upload, Session> broken_;   // sessions to go on with; at most kBrokenMax
  std::map<Digest, Repository> sent_;  // where the registry has it: from there it mounts; at most kSentMax
};

}  // namespace kraken::remotes
