#pragma once
// A request to store a manifest and to point tags at it, and its result. Threads: any.

#include <optional>
#include <string>
#include <vector>

#include "src/core/manifest.h"
#include "src/node/metadata/client.h"
#include "src/registry/oci/registry.h"

namespace kraken::catalog {

namespace state = metadata::state;
using metadata::Expectation, metadata::ManifestFound, metadata::ManifestRow, metadata::Origin, metadata::Provenance,
    metadata::PushId, metadata::Read, metadata::TagFound, metadata::TagRow;

struct SentManifest {
  std::string text;
  Manifest parsed;
  std::uint64_t pushed_ms = 0;  // if another cluster sends it: the Unix time of the original push; 0: unknown
};

/// The catalog describes the manifest itself if `sent` or `is_unread` is set. Otherwise the caller does (`push_of`).
struct ManifestPush {
  Repository repository;
  Digest manifest;
  std::optional<SentManifest> sent = std::nullopt;  // the bytes came with the request
  bool is_unread = false;                           // the bytes were pushed as a blob

  // The description.
  std::string media_type = {};             // empty: any blob, which Uber Kraken's API may tag
  std::uint64_t size = 0;                  // of the manifest
  std::vector<Digest> references = {};     // each once; without the subject and foreign layers
  std::vector<Descriptor> children = {};   // those references that an index lists as manifests
  std::vector<Descriptor> by_sha512 = {};  // those references that the manifest names by SHA-512
  std::optional<Digest> subject = std::nullopt;
  std::string artifact_type = {};
  std::string annotations = {};

  std::vector<TagName> tags = {};
  /// The client's condition. It concerns the first tag, or a sent manifest without tags.
  registry::Precondition precondition = {};
  /// The revision that the first tag must have. A precondition overrides it.
  Expectation expect = {};
  std::optional<DigestName> pushed_as = std::nullopt;  // the SHA-512 by which the client names the manifest
  std::string from = {};                               // the id of the cluster that replicates it; empty for a client
  bool keep = false;                                   // the client may add tags, but not move them
  bool skips_write_through = false;
  bool is_new = false;         // a read has just shown that the repository lacks the manifest
  bool has_its_blobs = false;  // an upstream has granted them, so the repository need not have them yet
  bool is_load = false;        // an administrator sends it in place of an upstream's image
  std::optional<Provenance> provenance = std::nullopt;  // none: a client pushes it now
  RequestInfo request = {};
};

/// REQUIRES: the manifest's references have been translated (lookup.h).
void describe(ManifestPush& push, std::uint64_t size, Manifest manifest);
/// Returns a described push without tags.
ManifestPush push_of(Repository repository, Digest digest, std::uint64_t size, Manifest manifest);

std::optional<registry::TagValue> value_of(const std::optional<TagRow>& row);

/// Unless `what` is kStored, nothing was written. `missing` has the manifest's references in their order, then its own
/// digest, then what its children lack.
struct [[nodiscard]] Written : registry::PutOutcome {
  std::optional<TagRow> tag;  // the first tag's row after the write, or the row that won a conflict

  /// Of a command that was applied, or that found the tag at another revision.
  static Written of(const state::Outcome& outcome);
  static Written lacking(std::vector<DigestName> names, std::string reason = {});
  static Written lost_to(std::optional<registry::TagValue> value) {
    return {PutOutcome::lost_to(std::move(value)), std::nullopt};
  }
};

}  // namespace kraken::catalog
