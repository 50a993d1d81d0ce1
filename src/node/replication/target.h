#pragma once
// Target: a remote as replication speaks to it. One file a protocol.
//
// Errors: kPending, this cluster cannot give what is to be sent now, which is not the remote's fault. kUnavailable,
// kOverloaded, kDeadlineExceeded, kClosed, kOutcomeUnknown, kProtocol: the remote has trouble, and may not have others
// at the same time. Any other is about this value alone, and stays until somebody acts. Threads: the executor's loop.

#include <memory>
#include <optional>
#include <string>

#include "src/core/digest_name.h"
#include "src/core/names.h"
#include "src/core/tag_version.h"
#include "src/net/task.h"
#include "storage/backend/backend.h"

namespace kraken::replication {

/// A tag with what it names, or a manifest without a tag.
struct Value {
  Repository repository;
  std::optional<TagName> tag;
  std::optional<Digest> manifest;     // none: the tag is deleted
  std::optional<TagVersion> version;  // of a tag; for a manifest, the time of its push or delete if that is known
  bool is_deleted = false;            // of a manifest without a tag
  /// As the remote's patterns do not say that it goes there, it does only if its subject did.
  std::optional<Digest> subject;

  std::string reference() const { return tag ? tag->str() : manifest->str(); }
  /// "library/app:v1", "library/app@sha256:..".
  std::string str() const { return repository.str() + (tag ? ":" : "@") + reference(); }
};

class Target {
 public:
  virtual ~Target() = default;
  /// When it returns, the remote has the value with all that it reaches, or a later one of that tag.
  virtual net::Task<void> send(Value value) = 0;
  /// What the remote has under a tag or digest; none: nothing.
  virtual net::Task<std::optional<Digest>> find(Repository repository, std::string reference) = 0;
  /// metadata::checksum_of its first `count` tags after `after`. None: it cannot tell.
  virtual net::Task<std::optional<Digest>> tags_checksum(Repository /*repository*/, std::string /*after*/,
                                                         std::size_t /*count*/) {
    co_return std::nullopt;
  }
  /// The bytes of a blob or a manifest, from `offset` on. kNotFound.
  virtual net::Task<std::unique_ptr<backend::Download>> open(Repository repository, DigestName name,
                                                             std::uint64_t offset) = 0;
};

}  // namespace kraken::replication
