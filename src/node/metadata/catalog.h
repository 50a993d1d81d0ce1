#pragma once
// Lookups that give the same answer wherever content came from (docs/design/content-model.md). Content that only a
// backend has is imported on first use, and from then on has ordinary rows.
//
// Threads: any loop. The client outlives each call.

#include "src/core/tag_traits.h"
#include "src/node/metadata/client.h"

namespace kraken::metadata {

enum class Intent : std::uint8_t {
  kRead,    // may use an answer within its backend's period, and may return a row (revision 0) before it is committed
  kChange,  // asks the backend, and waits for the row
};

/// A backend's list whose entries are all in the catalog. One that is unknown is an error.
struct ImportedList {
  bool exists = true;                      // false: the backend has no such lists
  std::optional<Duration> stale_age = {};  // the backend gave it so long ago, and none since
};

/// The catalog's port to the backends. A backend's failure is kUnavailable. An import of a whole list is kPending after
/// three seconds, and continues.
class Importer {
 public:
  virtual ~Importer() = default;
  /// `known` is absent or imported. Returns what the tag is now.
  virtual net::Task<TagFound> tag(Repository repository, TagName tag, TagFound known, Intent intent) = 0;
  /// The upstream's value, whatever the catalog has. kNotFound.
  virtual net::Task<Digest> upstream_tag(QualifiedTag name) = 0;
  /// Whether an upstream serves tags of this name.
  virtual bool is_mirrored(const QualifiedTag& name) const = 0;
  /// kDenied: the name belongs to an upstream.
  virtual Result<> check_writable(const Repository& repository) const = 0;
  /// `is_listed`: a tag or referrer list of the repository points to it, so it needs no other proof. kNotFound.
  virtual net::Task<ManifestRow> manifest(Repository repository, Digest digest, Intent intent, bool is_listed) = 0;
  virtual bool has_upstream(const Repository& repository) const = 0;
  virtual net::Task<ImportedList> referrers(Repository repository, DigestName subject) = 0;
  /// Adds to the tag's history the value that a writable backend had before the tag was first pushed here.
  virtual net::Task<> history(QualifiedTag name) = 0;
  /// Every tag that a writable backend has for the repository.
  virtual net::Task<> tags(Repository repository) = 0;
  /// Every manifest that a writable backend links to the repository.
  virtual net::Task<> manifests(Repository repository) = 0;
  /// Puts the blob on the nodes. kNotFound: no backend has it for this repository.
  virtual net::Task<> blob(Repository repository, Digest digest) = 0;
  /// Resolves a SHA-512 name. kNotFound, also during an outage, so that clients upload the content.
  virtual net::Task<Digest> alias(DigestName name) = 0;
};

/// Whether the cluster caches the repository from a backend that it only reads.
bool has_upstream(const Client& client, const Repository& repository);
/// As Importer has it.
Result<> check_writable(const Client& client, const Repository& repository);
TagTraits traits_of(const Client& client, const QualifiedTag& name, const TagRow& row);
net::Task<TagFound> find_tag(Client& client, Repository repository, TagName tag, Intent intent = Intent::kRead);
/// For a tag that hides its upstream's: the upstream's value, as a row that is never committed.
net::Task<TagFound> find_upstream_tag(Client& client, QualifiedTag name);
/// The second half of find_tag, for a caller that has read the row.
net::Task<TagFound> follow_backend(Client& client, Repository repository, TagName tag, TagFound found,
                                   Intent intent = Intent::kRead);
net::Task<ManifestFound> find_manifest(Client& client, Repository repository, Digest digest,
                                       Intent intent = Intent::kRead, bool is_listed = false);
/// The SHA-256 that a name stands for. kNotFound.
net::Task<Digest> find_content(Client& client, DigestName name);

/// Before a command whose effect depends on the tag's current value.
net::Task<> prepare_tag_change(Client& client, Repository repository, TagName tag);
/// Imports the manifest and the tags that may point to it. An outage is an error only if the manifest is unknown, or
/// was imported and may have a protected tag.
net::Task<> prepare_manifest_delete(Client& client, Repository repository, Digest digest);
/// Before an operation that must see all tags of the repository.
net::Task<> import_tags(Client& client, Repository repository);
/// The same, with its untagged manifests.
net::Task<> import_repository(Client& client, Repository repository);

/// Its tags, and the referrers of `subject`.
net::Task<> import_attachments(Client& client, Repository repository, DigestName subject);

}  // namespace kraken::metadata
