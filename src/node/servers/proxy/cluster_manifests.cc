#include "src/node/servers/proxy/cluster_manifests.h"

#include <algorithm>
#include <cstring>

#include "src/base/log.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/available.h"
#include "src/node/metadata/catalog.h"
#include "src/node/metadata/manifest_push.h"
#include "src/node/metadata/quota_port.h"
#include "src/net/deadline.h"
#include "src/registry/oci/conditional_write.h"

namespace kraken::proxy {

namespace {

using metadata::Expectation;
using registry::TagValue;

constexpr int kBodyAttempts = 3;
constexpr Duration kRecheckTimeout = std::chrono::seconds(1);

std::optional<TagValue> value_of(const std::optional<metadata::TagRow>& row) {
  if (!row || row->tombstone) return std::nullopt;
  return TagValue{row->digest, row->revision};
}

/// null: whatever the tag is.
Expectation expect(const registry::Stands* still) {
  if (still == nullptr) return Expectation::any();
  return *still ? Expectation::at((*still)->revision) : Expectation::absent();
}

/// The next bytes of `left`, which shrinks; both outlive the call.
net::Task<std::size_t> take(std::string_view& left, std::span<char> into) {
  const std::size_t count = std::min(into.size(), left.size());
  std::memcpy(into.data(), left.data(), count);
  left.remove_prefix(count);
  co_return count;
}

net::Task<registry::Stands> tag_of(metadata::Client& metadata, Repository repository, TagName tag) {
  auto reading = metadata::find_tag(metadata, std::move(repository), std::move(tag), metadata::Intent::kChange);
  KR_CO_TRY(const auto found, co_await std::move(reading));
  co_return value_of(found.row);
}

std::optional<registry::Staleness> stale_of(const std::optional<metadata::Staleness>& how) {
  if (!how) return std::nullopt;
  return registry::Staleness{.age = how->known_age(), .index = how->index};
}

}  // namespace

net::Task<metadata::ManifestRow> ClusterManifests::row_of(metadata::Client& metadata, Repository repository, Digest digest, bool tagged) {
  if (tagged) {
    // A tag names only what has a row, and the tag was read just now: a row that some replica shows is the right one.
    auto near = metadata.get_manifest(repository, digest, metadata::Read::kLocal);
    const auto found = co_await std::move(near);
    if (found && found->row && !found->tombstone) co_return *found->row;
  }
  auto reading = metadata::find_manifest(metadata, repository, digest, metadata::Intent::kRead, tagged);
  KR_CO_TRY(const auto found, co_await std::move(reading));
  if (!found.row || found.tombstone || found.row->opaque())
    co_return fail(Code::kNotFound, "{} has no manifest {}", repository.str(), digest.str());
  co_return *found.row;
}

net::Task<registry::ManifestContent> ClusterManifests::get(content::Permit permit, registry::Reference reference) {
  KR_CO_TRY(Repository repository, permit.repository());
  metadata::Available now(metadata_);
  auto reading = read(without_quorum_ ? &now : nullptr, repository, reference);
  auto content = co_await std::move(reading);
  // A replica that lacks it proves nothing.
  if (!content && now.stale()) co_return co_await read(nullptr, std::move(repository), std::move(reference));
  if (content && now.stale()) content->stale = stale_of(now.stale());
  co_return content;
}

net::Task<registry::ManifestContent> ClusterManifests::read(metadata::Available* lenient, Repository repository, registry::Reference reference) {
  metadata::Client& metadata = lenient != nullptr ? lenient->client() : metadata_;
  const auto* tag = std::get_if<TagName>(&reference);
  if (tag == nullptr) {
    auto getting = content_of(metadata, std::move(repository), {std::get<Digest>(reference), 0}, false);
    co_return co_await std::move(getting);
  }
  KR_CO_TRY(auto found, co_await metadata.get_tag(repository, *tag));
  if (lenient == nullptr || !lenient->stale()) {
    KR_CO_TRY(found, co_await metadata::follow_backend(metadata_, repository, *tag, std::move(found)));
  }
  KR_CO_TRY(auto content, co_await content_of_tag(metadata, QualifiedTag{repository, *tag}, found));
  if (found.row->revision == 0 && found.row->provenance.origin == metadata::Origin::kAdopted) {
    // Only the committed row has the tag's SHA-512 name. Its import was waiting for the same manifest.
    const auto imported = co_await net::with_deadline(kRecheckTimeout, metadata::find_tag(metadata_, repository, *tag, metadata::Intent::kChange));
    if (imported && imported->row && imported->row->digest == content.digest) content.pushed_as = imported->pushed_as;
  }
  co_return content;
}

net::Task<registry::ManifestContent> ClusterManifests::content_of_tag(metadata::Client& metadata, QualifiedTag name, metadata::TagFound found) {
  auto value = value_of(found.row);
  if (!value) co_return fail(Code::kNotFound, "tag {} not found", name.str());
  value->pushed_as = found.pushed_as;
  KR_CO_TRY(auto content, co_await content_of(metadata, name.repository, *value, true));
  content.tag = metadata::traits_of(metadata_, name, *found.row);
  if (found.is_unconfirmed) content.stale = registry::Staleness::of_backend({});
  co_return content;
}

net::Task<registry::ManifestContent> ClusterManifests::get_upstream(content::Permit permit, TagName tag) {
  KR_CO_TRY(Repository repository, permit.repository());
  const QualifiedTag name{std::move(repository), std::move(tag)};
  KR_CO_TRY(auto found, co_await metadata::find_upstream_tag(metadata_, name));
  co_return co_await content_of_tag(metadata_, name, std::move(found));
}

net::Task<bool> ClusterManifests::is_absent_locally(content::Permit permit, registry::Reference reference) {
  KR_CO_TRY(Repository repository, permit.repository());
  if (elsewhere_ == nullptr) co_return false;
  if (const auto* tag = std::get_if<TagName>(&reference)) {
    KR_CO_TRY(const auto found, co_await net::with_deadline(kRecheckTimeout, metadata_.get_tag(repository, *tag)));
    co_return !found.row;
  }
  KR_CO_TRY(const auto found, co_await net::with_deadline(kRecheckTimeout, metadata_.get_manifest(repository, std::get<Digest>(reference))));
  co_return !found.row;
}

net::Task<registry::ManifestContent> ClusterManifests::get_stale(content::Permit permit, TagName tag) {
  KR_CO_TRY(Repository repository, permit.repository());
  auto reading = metadata_.get_tag_stale(repository, tag);
  KR_CO_TRY(const auto seen, co_await std::move(reading));
  // A replica that lacks it proves nothing.
  if (!seen.found.row) co_return fail(Code::kUnavailable, "tag {}:{} is unknown to a possibly stale replica", repository.str(), tag.str());
  auto getting = content_of_tag(metadata_, QualifiedTag{repository, tag}, seen.found);
  KR_CO_TRY(auto content, co_await std::move(getting));
  content.stale = stale_of(seen.how);
  co_return content;
}

net::Task<registry::ManifestContent> ClusterManifests::content_of(metadata::Client& metadata, Repository repository, TagValue value, bool tagged) {
  registry::ManifestContent content;
  content.digest = value.digest;
  content.revision = value.revision;
  content.pushed_as = std::move(value.pushed_as);
  auto row = co_await row_of(metadata, repository, content.digest, tagged);
  if (!row) co_return std::unexpected(std::move(row).error());
  content.media_type = std::move(row->media_type);
  content.is_cached = row->provenance.is_cached();
  auto body = co_await reader_(repository, content.digest);
  if (!body) {
    // The row says that it exists, so a blob that is not there is trouble, and never a 404.
    if (body.error().code == Code::kNotFound) body.error().code = Code::kUnavailable;
    co_return std::unexpected(std::move(body).error());
  }
  content.body = std::move(*body);
  co_return content;
}

net::Task<> ClusterManifests::push_body(Repository repository, Digest digest, const std::string& body) {
  if (metadata::QuotaPort* const quota = metadata_.quota_of(repository)) KR_CO_CHECK(co_await quota->admit_body(repository, body.size()));
  Result<> done;
  for (int attempt = 0; attempt < kBodyAttempts; ++attempt) {
    KR_CO_TRY(const auto id, co_await writer_.start_manifest(repository));
    std::string_view left = body;
    registry::BodyReader reader = [&left](std::span<char> into) { return take(left, into); };
    const auto appended = co_await writer_.append(repository, id, 0, body.size(), std::move(reader));
    if (!appended) {
      done = std::unexpected(appended.error());
    } else {
      done = co_await writer_.finish(repository, id, digest);
    }
    if (done) co_return done;
    [[maybe_unused]] const auto cancelled = co_await writer_.cancel(repository, id);
    if (done.error().code != Code::kConflict) break;  // kConflict: the record changed meanwhile, begin again
  }
  co_return done;
}

net::Task<registry::PutOutcome> ClusterManifests::put(registry::ManifestPut put) {
  auto known = metadata_.get_manifest(put.repository, put.digest);
  KR_CO_TRY(const auto found, co_await std::move(known));
  const bool exists = found.row && !found.tombstone;

  KR_CO_TRY(auto unknown, co_await metadata::translate(metadata_, put.repository, put.manifest.references));
  if (!unknown.empty()) co_return registry::PutOutcome{registry::PutOutcome::What::kReferencesMissing, 0, std::move(unknown), {}};
  metadata::ManifestPush push = metadata::push_of(put.repository, put.digest, put.body.size(), std::move(put.manifest));
  push.tags = std::move(put.tags);
  push.from = std::move(put.from);
  push.keep = put.keep;
  push.request = std::move(put.request);
  if (!push.from.empty()) push.provenance = metadata_.replicated_change(put.pushed_ms);

  const bool tagged = !push.tags.empty();
  const registry::Stands itself = exists ? registry::Stands(TagValue{put.digest, 0}) : std::nullopt;
  if (!tagged && !put.precondition.holds(itself)) co_return registry::PutOutcome::lost_to(itself);
  if (!tagged) put.precondition = {};
  bool has_body = exists && !found.row->provenance.is_cached();  // a row keeps its blob; without one the bytes go first
  auto writing = registry::write_if<registry::PutOutcome>(
      put.precondition, [&] { return tag_of(metadata_, push.repository, push.tags.front()); },
      [&](const registry::Stands* still) -> net::Task<registry::PutOutcome> {
        if (!has_body) KR_CO_CHECK(co_await push_body(put.repository, put.digest, put.body));
        has_body = true;
        push.expect = expect(still);
        co_return co_await put_if(push, put.pushed_as);
      });
  KR_CO_TRY(registry::PutOutcome outcome, co_await std::move(writing));
  if (elsewhere_ != nullptr && outcome.what == registry::PutOutcome::What::kStored) {
    KR_CO_TRY(outcome.warning, co_await elsewhere_->arrive(push.repository, push.tags, put.digest));
  }
  co_return outcome;
}

net::Task<registry::PutOutcome> ClusterManifests::put_if(metadata::ManifestPush push, std::optional<DigestName> pushed_as) {
  registry::PutOutcome outcome;
  if (pushed_as) KR_CO_CHECK(co_await metadata::put_alias(metadata_, *pushed_as, push.manifest));
  KR_CO_TRY(auto pushed, co_await metadata::push_manifest(metadata_, push, reader_));
  if (pushed_as && pushed.what == metadata::ManifestPushed::What::kStored) {
    auto naming = metadata::name_pushed(metadata_, std::move(push.repository), push.manifest, std::move(push.tags), *std::move(pushed_as));
    // The push stands: without its name the tag answers with the SHA-256.
    if (const auto named = co_await std::move(naming); !named) log::warn("registry.push_not_named", "error=\"{}\"", named.error().detail);
  }
  outcome.revision = pushed.tag ? pushed.tag->revision : 0;
  switch (pushed.what) {
    case metadata::ManifestPushed::What::kStored:
      break;
    case metadata::ManifestPushed::What::kMissing:
      outcome.what = registry::PutOutcome::What::kReferencesMissing;
      outcome.missing = std::move(pushed.missing);
      outcome.why = std::move(pushed.why);
      break;
    case metadata::ManifestPushed::What::kConflict:
      outcome.what = registry::PutOutcome::What::kConflict;
      outcome.winner = value_of(pushed.tag);
      break;
  }
  co_return outcome;
}

net::Task<registry::RemoveOutcome> ClusterManifests::remove(Repository repository, registry::Reference reference,
                                                            registry::Precondition precondition, RequestInfo request) {
  if (const auto* digest = std::get_if<Digest>(&reference)) {
    if (precondition.any()) KR_CO_CHECK(co_await row_of(metadata_, repository, *digest, false));
    if (!precondition.holds(TagValue{*digest, 0})) co_return registry::RemoveOutcome::lost_to(TagValue{*digest, 0});
    KR_CO_CHECK(co_await metadata_.delete_manifest(std::move(repository), *digest, false, request));
    co_return registry::RemoveOutcome{};
  }
  const auto& tag = std::get<TagName>(reference);
  auto removing = registry::write_if<registry::RemoveOutcome>(
      std::move(precondition), [&] { return tag_of(metadata_, repository, tag); },
      [&](const registry::Stands* still) -> net::Task<registry::RemoveOutcome> {
        auto deleting = metadata_.delete_tag(repository, tag, expect(still), false, request);
        KR_CO_TRY(const auto written, co_await std::move(deleting));
        co_return registry::RemoveOutcome{!written.done, value_of(written.row)};
      });
  KR_CO_TRY(auto outcome, co_await std::move(removing));
  // What is not there is that, whatever was expected of it.
  if (outcome.conflict && !outcome.winner) co_return fail(Code::kNotFound, "tag {}:{} not found", repository.str(), tag.str());
  co_return outcome;
}

net::Task<registry::Page> ClusterManifests::list(Repository repository, std::string after, std::size_t count) {
  const std::string name = repository.str();
  // Zero names is a question too: whether the repository is there.
  const auto limit = static_cast<std::uint32_t>(std::max<std::size_t>(count, 1));
  metadata::Available now(metadata_);
  metadata::Client& metadata = without_quorum_ ? now.client() : metadata_;
  KR_CO_TRY(auto found, co_await metadata.list_tags(repository, after, limit));
  auto stale = now.stale();
  if (stale && !found.repository_known) {  // which proves nothing
    KR_CO_TRY(found, co_await metadata_.list_tags(repository, after, limit));
    stale.reset();
  }
  blobs::NamesPage names{.names = {}, .more = found.more};
  for (const auto& tag : found.tags) names.names.push_back(tag.tag.str());
  if (elsewhere_ != nullptr && !stale) {
    KR_CO_TRY(names, co_await elsewhere_->with_tags(std::move(names), std::move(repository), std::move(after), limit));
  }
  if (!found.repository_known && names.names.empty() && names.stale && !names.stale->age)
    co_return fail(Code::kUnavailable, "the cluster has no repository {}, and its backend could not be listed", name);
  if (!found.repository_known && names.names.empty()) co_return fail(Code::kNotFound, "repository {} not found", name);
  registry::Page page;
  page.stale = stale ? stale_of(stale) : names.stale;
  if (count == 0) co_return page;
  page.more = names.more;
  page.names = std::move(names.names);
  co_return page;
}

net::Task<registry::Page> ClusterManifests::catalog(std::string after, std::size_t count) {
  registry::Page page;
  if (count == 0) co_return page;
  metadata::Available now(metadata_);
  metadata::Client& metadata = without_quorum_ ? now.client() : metadata_;
  KR_CO_TRY(auto found, co_await metadata.list_repositories(after, static_cast<std::uint32_t>(count)));
  blobs::NamesPage names{.names = {}, .more = found.more};
  for (const auto& repository : found.repositories) names.names.push_back(repository.str());
  if (elsewhere_ != nullptr && !now.stale()) {
    KR_CO_TRY(names, co_await elsewhere_->with_repositories(std::move(names), std::move(after), count));
  }
  page.more = names.more;
  page.stale = now.stale() ? stale_of(now.stale()) : names.stale;
  page.names = std::move(names.names);
  co_return page;
}

}  // namespace kraken::proxy
