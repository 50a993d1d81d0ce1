#pragma once
// Has nodes hash their copies of a blob. Threads: the job's loop.

#include <set>

#include "src/node/backup/job.h"

namespace kraken::backup {

class CopyChecker {
 public:
  explicit CopyChecker(Job& job) : job_(job) {}

  /// Except in a dry run, a node sets its corrupt copy aside, and replaces it from another node or a backend if it can.
  /// True: a copy was corrupt, and no node was found to have an intact one now.
  net::Task<bool> is_corrupt(Digest digest);

  std::uint64_t corrupt_copies = 0;

 private:
  /// The name of a blobs::HashScrubber::Finding.
  net::Task<std::string> ask(std::string label, Digest digest, std::uint64_t bytes);

  Job& job_;
  std::set<std::string> skipped_;  // nodes for which every blob would otherwise wait in turn
};

}  // namespace kraken::backup
