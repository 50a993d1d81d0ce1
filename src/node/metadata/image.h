#pragma once
// What belongs to an image. Write-back, replication, retention, repository removal and undelete share this definition.
//
//   parts        its manifest, the manifests that an index lists, and their configurations and layers
//   attachments  manifests whose subject it is, and tags named after it (cosign, the referrers tag schema)
//   names        the SHA-512 digests by which clients know a part
//
// Threads: any loop. The client outlives each call.

#include <functional>
#include <map>

#include "src/node/metadata/client.h"

namespace kraken::metadata {

/// The image that a tag of the form sha256-<hex>[suffix] is attached to.
std::optional<Digest> subject_of(std::string_view tag);
inline bool names_subject(std::string_view tag) { return tag.starts_with("sha256-"); }

struct ImageParts {
  struct Part {
    Digest digest;
    ManifestRow row;
  };
  std::vector<Part> manifests;   // the root first
  std::vector<Digest> blobs;     // everything else, each once
  std::vector<Digest> absent{};  // those of them that an imported index lists, and the catalog lacks
};
using FindManifest = std::function<net::Task<ManifestFound>(Digest)>;
/// The result is empty if the repository lacks `root`. No backend is asked, which suits whatever removes content,
/// unless `find_listed` does so for the manifests of an imported index (catalog::parts_of).
net::Task<ImageParts> known_parts_of(Client& client, Repository repository, Digest root, FindManifest find_listed = {});

net::Task<std::vector<Digest>> referrers_of(Client& client, Repository repository, DigestName subject);
net::Task<std::vector<state::NamedTag>> attached_tags(Client& client, Repository repository, Digest subject);
/// All tags that start with `prefix`, in byte order.
net::Task<std::vector<state::NamedTag>> tags_of(Client& client, Repository repository, std::string prefix);

/// What each digest contributes to the repository's usage.
net::Task<std::vector<state::ShareRow>> shares_of(Client& client, Repository repository, std::vector<Digest> digests);

/// Equal in two clusters that have the same names and digests.
Digest checksum_of(const std::vector<state::NamedTag>& tags);

/// By SHA-256.
using Sha512Names = std::map<Digest, DigestName>;
/// The names in a manifest's text, and its own if it was ever pushed by one.
net::Task<Sha512Names> sha512_names(Client& client, std::string text, std::string media_type);

}  // namespace kraken::metadata
