#pragma once
// Tags and manifests that were deleted by mistake. What a deleted tag named is remembered for a hold and a grace
// (state::DeletedTagRow), and so long every blob that it needs is there. To have it back is a push of what the cluster
// still has: it makes the references anew, and fails where a blob has gone meanwhile. Threads: any loop.

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "src/node/catalog/catalog.h"

namespace kraken::catalog {

struct Undeleted {
  Digest manifest;
  std::vector<TagName> tags;
};

/// The tag, with its manifest where that was deleted too; or the manifest, with the tags that were deleted with it.
/// Tags that have been pushed again stay as they are. kNotFound: nobody deleted it lately, or what it needs has gone.
/// kConflict: the tag names something. It skips write-through, which would wait for each tag and attachment in turn.
net::Task<Undeleted> undelete(Catalog& catalog, Repository repository, std::variant<TagName, Digest> what,
                              std::string actor = {});

struct TagAssignment {
  QualifiedTag name;
  Digest manifest;
  // See ManifestPush for the rest.
  registry::Precondition precondition;
  Expectation expect;
  bool keep = false;
  RequestInfo request;
};
/// Points a tag at a manifest of its repository, and restores that with its attachments if it was deleted.
/// kNotFound: it has been garbage-collected.
net::Task<Written> assign_tag(Catalog& catalog, TagAssignment assignment);

}  // namespace kraken::catalog
