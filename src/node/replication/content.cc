#include "src/node/replication/content.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "src/core/manifest.h"
#include "src/node/catalog/lookup.h"
#include "src/node/catalog/replicated.h"

namespace kraken::replication {
namespace {

std::unexpected<Error> ours(Error error) {
  if (error.code != Code::kCancelled) error.code = Code::kPending;
  return std::unexpected(std::move(error));
}

class SourceReader {
 public:
  SourceReader(content::SourcePtr source, net::FilePool& files)
      : source_(std::move(source)), copier_(*source_, &files) {}

  net::Task<std::size_t> read(std::span<char> into) {
    auto got = co_await copier_.read(into);
    co_return got ? got : ours(std::move(got).error());
  }

 private:
  const content::SourcePtr source_;
  content::Copier copier_;
};

}  // namespace

http::BodyReader reader_of(content::SourcePtr source, net::FilePool& files) {
  return std::bind_front(&SourceReader::read, std::make_shared<SourceReader>(std::move(source), files));
}

net::Task<std::optional<metadata::ManifestRow>> Content::manifest(Repository repository, Digest digest) const {
  auto found = co_await metadata_.manifests.get(std::move(repository), digest);
  if (!found) co_return ours(std::move(found).error());
  co_return std::move(found->row);
}

net::Task<std::optional<Value>> Content::untagged(Repository repository, Digest digest) const {
  const auto found = co_await metadata_.manifests.get(repository, digest);
  if (!found) co_return ours(found.error());
  Value value{.repository = std::move(repository),
              .tag = {},
              .manifest = digest,
              .version = {},
              .is_deleted = !found->row,
              .subject = {}};
  const auto& row = found->row ? found->row : found->tombstone;
  if (!row) co_return value;
  if (row->provenance.is_upstreams()) co_return std::nullopt;
  value.subject = row->subject;
  if (row->provenance.time_ms != 0 || found->row)
    value.version =
        TagVersion{{std::max(row->provenance.time_ms, PushStamp::kUnknownTime), metadata_.here().cluster}, {}};
  co_return value;
}

net::Task<metadata::ImageParts> Content::parts(Repository repository, Digest manifest) const {
  auto found = co_await catalog::parts_of(catalog_, std::move(repository), manifest);
  if (!found) co_return ours(std::move(found).error());
  co_return found;
}

net::Task<metadata::Sha512Names> Content::sha512_names(Digest manifest, std::string media_type) const {
  KR_CO_TRY(std::string body, co_await text(manifest));
  auto names = co_await metadata::sha512_names(metadata_, std::move(body), std::move(media_type));
  if (!names) co_return ours(std::move(names).error());
  co_return names;
}

net::Task<bool> Content::has_changes_before(Value deleted, std::string remote) const {
  namespace state = metadata::state;
  const state::ListTasks query{
      .runnable = true, .kind = state::TaskKind::kReplicateTag, .after = {}, .limit = state::kPageMax};
  const auto page = co_await metadata_.tasks.list(metadata_.shards().of(deleted.repository), query);
  if (!page) co_return ours(page.error());
  bool is_earlier = true;
  for (const auto& [key, row] : page->tasks) {
    if (row.repository != deleted.repository || row.target != remote) continue;
    if (row.manifest == deleted.manifest) is_earlier = false;
    if (is_earlier || !row.tag.str().empty()) co_return true;
  }
  co_return page->more;
}

net::Task<std::vector<Digest>> Content::reach(Repository repository, Digest manifest) const {
  KR_CO_TRY(auto found, co_await parts(std::move(repository), manifest));
  for (auto part = found.manifests.rbegin(); part != found.manifests.rend(); ++part)
    found.blobs.push_back(part->digest);
  co_return std::move(found.blobs);
}

net::Task<std::optional<std::uint64_t>> Content::size(Digest digest) const {
  auto found = co_await store_.open(content::Permit::for_replication(), digest, {.must_be_complete = true});
  if (!found && found.error().code == Code::kNotFound) co_return std::nullopt;
  if (!found) co_return ours(std::move(found).error());
  co_return (*found)->size();
}

net::Task<std::vector<Repository>> Content::members(Digest digest) const {
  auto found = co_await metadata_.blobs.get_members(digest);
  if (!found) co_return ours(std::move(found).error());
  co_return found;
}

net::Task<http::BodyReader> Content::open(Digest digest, std::uint64_t offset, std::uint64_t length) const {
  auto source =
      co_await store_.open(content::Permit::for_replication(), digest, {.range = http::Range{offset, length}});
  if (!source) co_return ours(std::move(source).error());
  co_return reader_of(*std::move(source), files_);
}

net::Task<std::string> Content::text(Digest digest) const {
  auto text = co_await store_.read(content::Permit::for_replication(), digest, kManifestBytesMax);
  co_return text ? std::move(text) : ours(std::move(text).error());
}

net::Task<std::vector<Value>> Content::attached(Repository repository, Digest subject) const {
  std::vector<Value> all;
  KR_CO_TRY(const auto row, co_await manifest(repository, subject));
  std::vector<DigestName> subjects{subject};
  if (row && !row->opaque()) {
    KR_CO_TRY(const auto names, co_await sha512_names(subject, row->media_type));
    if (names.contains(subject)) subjects.push_back(names.at(subject));
  }
  for (const DigestName& name : subjects) {
    if (row && row->push.is_import()) {
      if (const auto imported = co_await catalog::import_attachments(catalog_, repository, name); !imported)
        co_return ours(imported.error());
    }
    const auto referrers = co_await metadata::referrers_of(metadata_, repository, name);
    if (!referrers) co_return ours(referrers.error());
    for (const Digest& referrer : *referrers) {
      KR_CO_TRY(auto value, co_await untagged(repository, referrer));
      if (value && !value->is_deleted) all.push_back(*std::move(value));
    }
  }
  const auto tags = co_await metadata::attached_tags(metadata_, repository, subject);
  if (!tags) co_return ours(tags.error());
  for (const auto& named : *tags) {
    auto versioned = co_await catalog::versioned_tag(catalog_, repository, named.tag);
    if (!versioned) co_return ours(std::move(versioned).error());
    if (!versioned->row) continue;
    all.push_back({.repository = repository,
                   .tag = named.tag,
                   .manifest = versioned->row->digest,
                   .version = std::move(versioned->version),
                   .subject = {}});
  }
  co_return all;
}

}  // namespace kraken::replication
