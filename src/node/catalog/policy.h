#pragma once
// What the configuration, and the parts above the catalog, decide about tags and manifests. The catalog applies it to
// every API. Threads: each function is called on any loop.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/core/request_info.h"
#include "src/net/task.h"
#include "src/node/metadata/state/commands.h"
#include "src/registry/content/consistency.h"

namespace kraken::catalog {

/// What must not happen to a tag once it exists.
struct Protection {
  bool from_overwrite = false;
  bool from_delete = false;
};

/// How backends are involved in a tag or a manifest.
struct Backing {
  bool hides = false;           // deletes leave tombstones
  bool writes = false;          // pushes are written back
  std::string_view blobs = {};  // the backend of its blobs, as records name it
};

/// A push or delete of which remotes and webhooks may have to hear.
struct Change {
  Repository repository;
  std::string reference;     // a tag, or the digest of a manifest without one
  bool has_subject = false;  // an attachment, such as a signature, goes where its subject went
  bool is_delete = false;
  std::string from = {};  // the id of the cluster that sent it, which is not told again
  RequestInfo request = {};
};

/// Manifests that a pushed index lists and the cluster lacks.
struct MissingImages {
  Repository repository;
  std::vector<std::string> references;  // under which the index is pushed
  std::vector<Digest> manifests;
};

/// A manifest that is about to commit.
struct Addition {
  Repository repository;
  std::uint64_t bytes = 0;     // that the repository does not have yet
  bool is_attachment = false;  // of an image that it has
  bool is_index = false;
  bool is_part = false;  // pushed by digest, so that an index may follow
};

/// Every manifest passes this just before it commits.
class QuotaPort {
 public:
  struct Admitted {
    metadata::state::Admission how = metadata::state::Admission::kUnrecorded;
    std::shared_ptr<void> reservation = nullptr;  // hold it until the manifest has committed or failed
  };
  virtual ~QuotaPort() = default;
  virtual bool covers(const Repository& repository) const = 0;
  /// kDenied.
  virtual net::Task<Admitted> admit(Addition addition) = 0;
  /// Before a manifest's own bytes are stored. kDenied.
  virtual net::Task<> admit_body(Repository repository, std::uint64_t bytes) = 0;
};

/// An empty function stands for a rule that is not configured. Without a tag, a question is about any of the
/// repository's.
struct Policy {
  /// What Consistency::kConfigured stands for: kStrict or kWithoutQuorum.
  content::Consistency consistency = content::Consistency::kStrict;
  /// Whether a push waits until the backend has its tags.
  bool write_through = false;
  std::function<Protection(const Repository&, const std::optional<TagName>&)> protects = {};
  std::function<Backing(const Repository&, const std::optional<TagName>&)> backing = {};
  /// Whether an index in the repository may list manifests that the cluster lacks.
  std::function<bool(const Repository&)> sparse_indexes = {};
  QuotaPort* quotas = nullptr;
  /// Names the remotes and webhooks that hear of a change.
  std::function<std::vector<std::string>(const Change&)> remotes = {};
  /// Whether `remotes` can name any at present.
  std::function<bool()> has_remotes = [] { return true; };
  /// Fetches the images from other clusters. It returns why some cannot be had, or an empty text if all came or nobody
  /// was asked. kUnavailable: they may exist, and the push must be repeated.
  std::function<net::Task<std::string>(MissingImages)> from_remotes = {};
  /// Receives a sentence about each pair of concurrent pushes of one tag to two clusters.
  std::function<void(std::string)> conflict = {};
};

}  // namespace kraken::catalog
