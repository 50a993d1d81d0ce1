#pragma once
// Content that clients name by its SHA-512 (DigestName). It is stored under its SHA-256; the replicated rows say which
// one a name stands for. That is a fact about content, so it is never wrong, and says nothing of whether the content is
// there. Threads: any loop.

#include <vector>

#include "src/core/digest_name.h"
#include "src/core/manifest.h"
#include "src/node/metadata/client.h"

namespace kraken::metadata {

/// The SHA-256 that the name stands for, which may be itself. kNotFound: nothing was ever pushed by it.
net::Task<Digest> content_of(Client& client, DigestName name);
/// REQUIRES: both are of the same bytes.
net::Task<> put_alias(Client& client, DigestName name, Digest content);
/// A reference as the manifest names it, after catalog::translate.
DigestName written_as(const Digest& digest, const std::vector<Descriptor>& references);
/// After a push of the manifest by that name: answers by these tags carry it, until they are pushed otherwise.
net::Task<> name_pushed(Client& client, Repository repository, Digest manifest, std::vector<TagName> tags,
                        DigestName name);

}  // namespace kraken::metadata
