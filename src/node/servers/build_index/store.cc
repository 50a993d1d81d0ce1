#include "src/node/servers/build_index/store.h"

#include <algorithm>

#include "src/node/metadata/aliases.h"
#include "src/node/metadata/available.h"
#include "src/node/metadata/catalog.h"
#include "src/node/metadata/manifest_push.h"
#include "src/registry/oci/conditional_write.h"

namespace kraken::build_index {

namespace {

using metadata::Expectation;
using metadata::ManifestPushed;
using registry::Precondition;
using registry::PutOutcome;
using registry::TagValue;

std::optional<TagValue> value_of(const std::optional<metadata::TagRow>& row) {
  if (!row || row->tombstone) return std::nullopt;
  return TagValue{row->digest, row->revision};
}

std::optional<TagValue> value_of(const metadata::Client& client, const QualifiedTag& tag, const metadata::TagFound& found) {
  auto value = value_of(found.row);
  if (!value) return value;
  value->pushed_as = found.pushed_as;
  value->traits = metadata::traits_of(client, tag, *found.row);
  return value;
}

std::optional<registry::Staleness> stale_of(const std::optional<metadata::Staleness>& how) {
  if (!how) return std::nullopt;
  return registry::Staleness{.age = how->known_age(), .index = how->index};
}

/// What Go's decoder says of a body that is no JSON at all, since stock's clients have come to know it.
std::string not_json(std::string_view body) {
  const auto first = body.find_first_not_of(" \t\r\n");
  if (first == std::string_view::npos) return "unexpected end of JSON input";
  const auto byte = static_cast<unsigned char>(body[first]);
  if (std::string_view("{[\"-0123456789tfn").find(static_cast<char>(byte)) != std::string_view::npos) return "";
  std::string shown;
  if (byte == '\'') {
    shown = "\\'";
  } else if (byte >= 0x20 && byte < 0x7f) {
    shown = static_cast<char>(byte);
  } else if (byte < 0x80) {
    shown = fmt::format("\\x{:02x}", byte);
  } else {
    shown = fmt::format("\\u{:04x}", byte);
  }
  return "invalid character '" + shown + "' looking for beginning of value";
}

/// null: whatever the tag is.
Expectation expect(const registry::Stands* still) {
  if (still == nullptr) return Expectation::any();
  return *still ? Expectation::at((*still)->revision) : Expectation::absent();
}

PutOutcome outcome_of(ManifestPushed pushed) {
  PutOutcome outcome;
  outcome.revision = pushed.tag ? pushed.tag->revision : 0;
  if (pushed.what == ManifestPushed::What::kMissing) {
    outcome.what = PutOutcome::What::kReferencesMissing;
    outcome.missing = std::move(pushed.missing);
    outcome.why = std::move(pushed.why);
  } else if (pushed.what == ManifestPushed::What::kConflict) {
    outcome.what = PutOutcome::What::kConflict;
    outcome.winner = value_of(pushed.tag);
  }
  return outcome;
}

net::Task<registry::Stands> stands(metadata::Client& metadata, QualifiedTag tag) {
  KR_CO_TRY(const auto found, co_await metadata::find_tag(metadata, std::move(tag.repository), std::move(tag.tag), metadata::Intent::kChange));
  co_return value_of(found.row);
}

}  // namespace

net::Task<TagStore::Seen> ClusterTags::get(QualifiedTag tag, Reads reads) {
  if (reads == Reads::kReplica) {
    KR_CO_TRY(const auto seen, co_await metadata_.get_tag_stale(tag.repository, tag.tag));
    co_return Seen{value_of(metadata_, tag, seen.found), stale_of(seen.how)};
  }
  if (reads == Reads::kUpstream) {
    KR_CO_TRY(const auto theirs, co_await metadata::find_upstream_tag(metadata_, tag));
    co_return Seen{value_of(metadata_, tag, theirs), std::nullopt};
  }
  metadata::Available now(metadata_);
  metadata::Client& metadata = reads == Reads::kStrict ? metadata_ : now.client();
  KR_CO_TRY(auto found, co_await metadata.get_tag(tag.repository, tag.tag));
  if (!now.stale()) {
    KR_CO_TRY(found, co_await metadata::follow_backend(metadata_, tag.repository, tag.tag, std::move(found)));
  }
  const bool is_unconfirmed = found.row && found.is_unconfirmed;
  co_return Seen{value_of(metadata_, tag, found), is_unconfirmed ? registry::Staleness::of_backend({}) : stale_of(now.stale())};
}

net::Task<PutOutcome> ClusterTags::put(QualifiedTag tag, Digest digest, Precondition precondition, std::string actor) {
  const auto read = [&] { return stands(metadata_, tag); };
  const auto write = [&](const registry::Stands* still) { return put_if(tag, digest, expect(still), actor); };
  auto writing = precondition.any() ? registry::write_if<PutOutcome>(std::move(precondition), read, write) : write(nullptr);
  KR_CO_TRY(PutOutcome outcome, co_await std::move(writing));
  if (elsewhere_ != nullptr && outcome.what == PutOutcome::What::kStored) {
    KR_CO_TRY(outcome.warning, co_await elsewhere_->arrive(tag.repository, {tag.tag}, digest));
  }
  co_return outcome;
}

net::Task<PutOutcome> ClusterTags::put_if(QualifiedTag tag, Digest digest, Expectation expect, std::string actor) {
  metadata::ManifestPush push;
  push.repository = tag.repository;
  push.manifest = digest;
  push.tags = {tag.tag};
  push.expect = expect;
  push.request.actor = std::move(actor);
  KR_CO_TRY(auto tagged, co_await metadata::tag_image(metadata_, images_, push));
  if (tagged) co_return outcome_of(*std::move(tagged));
  co_return co_await push_read(std::move(push));
}

net::Task<PutOutcome> ClusterTags::bring(Repository repository, Digest digest, std::string from) {
  metadata::ManifestPush push;
  push.repository = std::move(repository);
  push.manifest = digest;
  push.from = std::move(from);
  co_return co_await push_read(std::move(push));
}

net::Task<PutOutcome> ClusterTags::push_read(metadata::ManifestPush push) {
  auto reading = metadata::read_manifest(metadata_, read_, push.repository, push.manifest);
  auto body = co_await std::move(reading);
  if (!body && body.error().code == Code::kTooLarge)
    co_return fail(Code::kInvalidArgument, "parse manifest: {}", body.error().detail);
  if (!body) co_return std::unexpected(std::move(body).error());
  auto manifest = Manifest::parse(*body, "");
  if (!manifest) {
    const auto text = not_json(*body);
    co_return fail(Code::kInvalidArgument, "parse manifest: {}",
                   text.empty() ? manifest.error().detail : "peek manifest: " + text);
  }
  KR_CO_TRY(auto unknown, co_await metadata::translate(metadata_, push.repository, manifest->references));
  if (!unknown.empty()) co_return PutOutcome{PutOutcome::What::kReferencesMissing, 0, std::move(unknown), {}};
  metadata::ManifestPush whole =
      metadata::push_of(std::move(push.repository), push.manifest, body->size(), *std::move(manifest));
  whole.tags = std::move(push.tags);
  whole.expect = push.expect;
  whole.request = std::move(push.request);
  whole.from = std::move(push.from);
  KR_CO_TRY(auto pushed, co_await metadata::push_manifest(metadata_, std::move(whole), read_));
  co_return outcome_of(std::move(pushed));
}

net::Task<registry::RemoveOutcome> ClusterTags::remove(QualifiedTag tag, Precondition precondition, std::string actor) {
  auto removing = registry::write_if<registry::RemoveOutcome>(
      std::move(precondition), [&] { return stands(metadata_, tag); },
      [&](const registry::Stands* still) -> net::Task<registry::RemoveOutcome> {
        KR_CO_TRY(const auto written, co_await metadata_.delete_tag(tag.repository, tag.tag, expect(still), false, {.actor = actor}));
        co_return registry::RemoveOutcome{!written.done, value_of(written.row)};
      });
  KR_CO_TRY(auto outcome, co_await std::move(removing));
  if (outcome.conflict && !outcome.winner) co_return fail(Code::kNotFound, "tag {} not found", tag.str());
  co_return outcome;
}

net::Task<registry::Page> ClusterTags::tags(Repository repository, std::string after, std::size_t count, Reads reads) {
  metadata::Available now(metadata_);
  metadata::Client& metadata = reads == Reads::kStrict ? metadata_ : now.client();
  KR_CO_TRY(const auto found, co_await metadata.list_tags(repository, after, static_cast<std::uint32_t>(count)));
  // A replica that lacks it proves nothing.
  if (now.stale() && !found.repository_known) co_return co_await tags(std::move(repository), std::move(after), count, Reads::kStrict);
  blobs::NamesPage names{.names = {}, .more = found.more};
  for (const auto& tag : found.tags) names.names.push_back(tag.tag.str());
  if (elsewhere_ != nullptr && !now.stale()) {
    KR_CO_TRY(names, co_await elsewhere_->with_tags(std::move(names), std::move(repository), std::move(after), count));
  }
  co_return registry::Page{std::move(names.names), names.more, now.stale() ? stale_of(now.stale()) : names.stale};
}

net::Task<registry::Page> ClusterTags::repositories(std::string after, std::size_t count, Reads reads) {
  metadata::Available now(metadata_);
  metadata::Client& metadata = reads == Reads::kStrict ? metadata_ : now.client();
  KR_CO_TRY(const auto found, co_await metadata.list_repositories(after, static_cast<std::uint32_t>(count)));
  blobs::NamesPage names{.names = {}, .more = found.more};
  for (const auto& repository : found.repositories) names.names.push_back(repository.str());
  if (elsewhere_ != nullptr && !now.stale()) {
    KR_CO_TRY(names, co_await elsewhere_->with_repositories(std::move(names), std::move(after), count));
  }
  co_return registry::Page{std::move(names.names), names.more, now.stale() ? stale_of(now.stale()) : names.stale};
}

}  // namespace kraken::build_index
