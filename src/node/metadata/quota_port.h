#pragma once
// The catalog's port to quotas. Every manifest passes it just before it commits, whichever route brought it.
// Threads: any loop.

#include <memory>

#include "src/core/names.h"
#include "src/net/task.h"
#include "src/node/metadata/state/upkeep_commands.h"

namespace kraken::metadata {

/// A manifest that is about to commit.
struct Addition {
  Repository repository;
  std::uint64_t bytes = 0;     // that the repository does not have yet
  bool is_attachment = false;  // of an image that it has
  bool is_index = false;
  bool is_part = false;  // pushed by digest, so that an index may follow
};

class QuotaPort {
 public:
  struct Admitted {
    state::Admission how = state::Admission::kUnrecorded;
    std::shared_ptr<void> reservation = nullptr;  // hold it until the manifest has committed or failed
  };
  virtual ~QuotaPort() = default;
  virtual bool covers(const Repository& repository) const = 0;
  /// kDenied.
  virtual net::Task<Admitted> admit(Addition addition) = 0;
  /// Before a manifest's own bytes are stored. kDenied.
  virtual net::Task<> admit_body(Repository repository, std::uint64_t bytes) = 0;
};

}  // namespace kraken::metadata
