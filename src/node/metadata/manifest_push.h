#pragma once
// The one manifest push, for registry, build-index and replication (design §6, lifecycle §3): references first, each in
// its digest's shard, the manifest's own included; then one entry in the repository's shard. What the repository
// already has is tagged by that entry alone. The manifest's blob, and whatever it references, must have been pushed
// before.
//
// What an index names has to be a manifest of the repository, else nobody can pull it there. Where the cluster has one only as a blob (stock's
// proxy and build-index push no other way) or for another repository, it comes along, with what it names in turn. So whatever a tag reaches can
// be pulled, or the push says what is missing.
//
// A tag of build-index's may name any blob, not only a manifest: leave media_type empty and references empty. It has a
// manifest row all the same, so that its reference is verified, replaced and removed like any other.
// Threads: any loop.

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "src/base/ttl_cache.h"
#include "src/core/manifest.h"
#include "src/node/metadata/client.h"

namespace kraken::metadata {

/// The bytes of a blob as the repository reads it. kNotFound: it does not have it. kTooLarge: it is no manifest.
using ManifestReader = std::function<net::Task<std::string>(Repository, Digest)>;

struct ManifestPush {
  Repository repository;
  Digest manifest;
  std::string media_type;          // "": any blob
  std::uint64_t size = 0;          // bytes of the manifest
  std::vector<Digest> references;  // each once; without subject and foreign layers
  std::vector<Descriptor> children;  // of these: what an index names as manifests
  std::vector<Descriptor> by_sha512;  // of these: what the manifest names so
  std::optional<Digest> subject;
  std::string artifact_type;  // what the subject's list of referrers says of it, as Manifest has it
  std::string annotations;
  std::vector<TagName> tags;  // none: by digest alone
  Expectation expect;         // of the first tag
  std::string from = {};      // the id of the cluster that replicates it here; "": a client's push
  bool keep = false;          // for who may add tags and not move them: kDenied where one of `tags` names another manifest
  std::optional<Provenance> provenance = std::nullopt;  // none: a client's push, now
  RequestInfo request = {};
};

struct [[nodiscard]] ManifestPushed {
  enum class What : std::uint8_t {
    kStored,    // row and tags are committed
    kMissing,   // the cluster lacks `missing`: 400, nothing was written
    kConflict,  // the first tag is not what was expected; `tag` is the winner, none if there is no tag
  };
  What what = What::kStored;
  std::vector<DigestName> missing;  // as manifests name it: in the order of references, the manifest's own digest behind them; then what its children lack
  std::optional<TagRow> tag;    // kStored: the first tag's row, none without tags
  std::string why = {};         // kMissing: why other clusters did not give it either; "": nobody was asked
};

/// Of a manifest of so many bytes, whose references were translated (aliases.h); without tags.
ManifestPush push_of(Repository repository, Digest digest, std::uint64_t size, Manifest manifest);

/// kUnavailable: begin again, nothing is visible (references that were added are swept). kOutcomeUnknown: the last step
/// may have happened, reading the tag tells. kInvalidArgument: more than kTagsMax tags or kManifestReferencesMax
/// references; or what an index names is no manifest, too much, or nested too deep (reach.h). `read` is asked for children alone; without it
/// those that are no manifests of the repository are missing.
net::Task<ManifestPushed> push_manifest(Client& client, ManifestPush push, ManifestReader read = {});

/// Gives rows to a manifest that a backend has, without fetching what it references. Does nothing if the repository has
/// it. kNotFound: it was deleted here. REQUIRES: an imported `provenance`, and no tags.
net::Task<> import_manifest(Client& client, ManifestPush push);

/// The media types of manifests that were seen to be images, by digest: that never changes.
using KnownImages = TtlCache<std::string>;

/// Names an image that the repository has, without a look at its bytes: one entry. nullopt: it has to be pushed, since the repository does not
/// have it, or since it is an index, whose children are looked at.
net::Task<std::optional<ManifestPushed>> tag_image(Client& client, KnownImages& known, ManifestPush push);

/// For a push that names this manifest. What the repository had deleted it has again if somebody has it: stock's proxy pushes blobs without
/// saying for which repository. Not so where a repository has only what was pushed there.
net::Task<std::string> read_manifest(Client& client, ManifestReader read, Repository repository, Digest digest);

}  // namespace kraken::metadata
