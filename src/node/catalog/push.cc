#include "src/node/catalog/push.h"

namespace kraken::catalog {

void describe(ManifestPush& push, std::uint64_t size, Manifest manifest) {
  push.media_type = std::move(manifest.media_type);
  push.size = size;
  for (Descriptor& reference : manifest.references) {
    push.references.push_back(reference.digest);
    if (reference.sha512) push.by_sha512.push_back(reference);
    if (reference.is_child()) push.children.push_back(std::move(reference));
  }
  if (manifest.subject) push.subject = manifest.subject->digest;
  push.artifact_type = std::move(manifest.artifact_type);
  push.annotations = std::move(manifest.annotations);
}

ManifestPush push_of(Repository repository, Digest digest, std::uint64_t size, Manifest manifest) {
  ManifestPush push{.repository = std::move(repository), .manifest = digest};
  describe(push, size, std::move(manifest));
  return push;
}

std::optional<registry::TagValue> value_of(const std::optional<TagRow>& row) {
  if (!row || row->tombstone) return std::nullopt;
  return registry::TagValue{row->digest, row->revision};
}

Written Written::of(const state::Outcome& outcome) {
  Written written = outcome.done() ? Written() : lost_to(value_of(outcome.tag));
  written.tag = outcome.tag;
  written.revision = outcome.tag ? outcome.tag->revision : 0;
  return written;
}

Written Written::lacking(std::vector<DigestName> names, std::string reason) {
  Written written;
  written.what = What::kReferencesMissing;
  written.missing = std::move(names);
  written.why = std::move(reason);
  return written;
}

}  // namespace kraken::catalog
