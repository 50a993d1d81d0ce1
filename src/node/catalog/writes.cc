// The catalog's pushes and deletes.

#include <algorithm>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/node/catalog/backends/backend_names.h"
#include "src/node/catalog/lookup.h"
#include "src/node/catalog/manifest_push.h"
#include "src/node/catalog/protected_tags.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/client_ask.h"
#include "src/registry/oci/conditional_write.h"

namespace kraken::catalog {
namespace {

using registry::Stands;

constexpr int kBodyAttempts = 3;

net::Task<Stands> current_value(Catalog& catalog, QualifiedTag name) {
  KR_CO_TRY(const TagFound found, co_await find_tag(catalog, name.repository, name.tag, Intent::kChange));
  co_return value_of(found.row);
}

/// Turns a client's condition on a tag into the revision that `write` must find.
net::Task<Written> write_tag_if(Catalog& catalog, QualifiedTag name, registry::Precondition precondition,
                                std::function<net::Task<Written>(Expectation)> write) {
  const auto write_at = [write = std::move(write)](const Stands* still) {
    if (still == nullptr) return write(Expectation::any());
    return write(*still ? Expectation::at((*still)->revision) : Expectation::absent());
  };
  return registry::write_if<Written>(
      std::move(precondition), [&catalog, name = std::move(name)] { return current_value(catalog, name); }, write_at);
}

/// Describes a manifest that came with the request. It returns the result if the push ends here.
net::Task<std::optional<Written>> describe_sent(Catalog& catalog, ManifestPush& push) {
  SentManifest& sent = *push.sent;
  KR_CO_TRY(const auto found, co_await catalog.stored_manifest(push.repository, push.manifest));
  KR_CO_TRY(auto unknown, co_await translate(catalog, push.repository, sent.parsed.references));
  if (!unknown.empty()) co_return Written::lacking(std::move(unknown));
  describe(push, sent.text.size(), std::move(sent.parsed));
  if (!push.from.empty()) push.provenance = catalog.metadata().replicated_change(sent.pushed_ms);
  if (push.tags.empty()) {
    const Stands itself = found.row ? Stands(registry::TagValue{push.manifest, 0}) : std::nullopt;
    if (!std::exchange(push.precondition, {}).holds(itself)) co_return Written::lost_to(itself);
  }
  if (found.row && !found.row->provenance.is_cached()) push.sent.reset();  // the row keeps its blob
  co_return std::nullopt;
}

/// Returns what Go's decoder says about a body that is no JSON at all, because Uber Kraken's clients know that text.
std::string not_json(std::string_view body) {
  body = trim_start(body, " \t\r\n");
  if (body.empty()) return "unexpected end of JSON input";
  const auto byte = static_cast<unsigned char>(body.front());
  if (std::string_view("{[\"-0123456789tfn").contains(body.front())) return "";
  std::string shown;
  if (byte == '\'') {
    shown = "\\'";
  } else if (byte >= 0x20 && byte < 0x7f) {
    shown = body.front();
  } else if (byte < 0x80) {
    shown = fmt::format("\\x{:02x}", byte);
  } else {
    shown = fmt::format("\\u{:04x}", byte);
  }
  return "invalid character '" + shown + "' looking for beginning of value";
}

/// Describes a manifest that was pushed as a blob. It returns the result if the push ends here.
net::Task<std::optional<Written>> describe_unread(Catalog& catalog, ManifestPush& push) {
  auto body = co_await read_manifest(catalog, push.repository, push.manifest);
  if (!body && body.error().code == Code::kTooLarge)
    co_return fail(Code::kInvalidArgument, "parse manifest: {}", body.error().detail);
  if (!body) co_return std::unexpected(std::move(body).error());
  auto manifest = Manifest::parse(*body, "");
  if (!manifest) {
    const auto text = not_json(*body);
    co_return fail(Code::kInvalidArgument, "parse manifest: {}",
                   text.empty() ? manifest.error().detail : "peek manifest: " + text);
  }
  KR_CO_TRY(auto unknown, co_await translate(catalog, push.repository, manifest->references));
  if (!unknown.empty()) co_return Written::lacking(std::move(unknown));
  describe(push, body->size(), *std::move(manifest));
  push.is_unread = false;
  co_return std::nullopt;
}

/// Moves the next bytes of `left` into `into`.
net::Task<std::size_t> take_bytes(std::string_view& left, std::span<char> into) {
  const std::size_t count = left.copy(into.data(), into.size());
  left.remove_prefix(count);
  co_return count;
}

net::Task<> store_body(registry::BlobWriter& writer, const ManifestPush& push) {
  Result<> done;
  for (int attempt = 0; attempt < kBodyAttempts; ++attempt) {
    KR_CO_TRY(const auto id, co_await writer.start_manifest(push.repository));
    std::string_view left = push.sent->text;
    const auto next = [&left](std::span<char> into) { return take_bytes(left, into); };
    const auto appended = co_await writer.append(push.repository, id, 0, push.size, next);
    if (!appended) {
      done = std::unexpected(appended.error());
    } else {
      done = co_await writer.finish(push.repository, id, push.manifest);
    }
    if (done) break;
    std::ignore = co_await writer.cancel(push.repository, id);
    if (done.error().code != Code::kConflict) break;  // after a conflict the record has changed, so it begins again
  }
  co_return done;
}

/// Proposes the command, in the form of which remotes and webhooks hear if any are configured.
template <class Delete>
net::Task<state::Outcome> propose_deletion(Catalog& catalog, Delete command, std::string reference,
                                           RequestInfo request = {}) {
  metadata::Client& client = catalog.metadata();
  command.change = client.tag_change(TagAction::kDelete, request);
  if (!catalog.policy().remotes || !catalog.policy().has_remotes()) return client.propose(command);
  constexpr bool kIsTag = std::same_as<Delete, state::DeleteTag>;
  // Only the entry knows which tags go with a manifest. So every remote gets a task, which decides when it runs.
  const bool is_for_all = !kIsTag || metadata::names_subject(reference);
  const Change change{.repository = command.repository,
                      .reference = std::move(reference),
                      .has_subject = is_for_all,
                      .is_delete = true,
                      .request = std::move(request)};
  state::ToldDelete told{.here = client.here(), .remotes = catalog.remotes_of(change)};
  if constexpr (kIsTag) {
    return client.propose(state::DeleteTagTold{std::move(command), std::move(told)});
  } else {
    const bool tells_released = command.releases;
    return client.propose(state::DeleteManifestTold{std::move(command), std::move(told), tells_released});
  }
}

}  // namespace

net::Task<Written> Catalog::put(ManifestPush push) {
  if (push.is_load) push.provenance = Provenance{Origin::kLoaded, metadata_.local_change().time_ms};
  if (push.sent) {
    KR_CO_TRY(auto refused, co_await describe_sent(*this, push));
    if (refused) co_return *std::move(refused);
  }
  const auto attempt = [this, &push](Expectation expect) {
    push.expect = expect;
    return try_put(push);
  };
  const bool is_conditional = push.precondition.any() && !push.tags.empty();
  auto writing = is_conditional ? write_tag_if(*this, {push.repository, push.tags.front()}, push.precondition, attempt)
                                : try_put(push);
  KR_CO_TRY(Written written, co_await std::move(writing));
  if (written.what == Written::What::kStored && policy_.write_through && !push.skips_write_through) {
    KR_CO_TRY(written.warning, co_await await_backend(push));
  }
  co_return written;
}

net::Task<Written> Catalog::try_put(ManifestPush& push) {
  if (push.is_unread && !push.tags.empty()) {
    KR_CO_TRY(auto tagged, co_await tag_image(*this, image_types_, push));
    if (tagged) co_return *std::move(tagged);
  }
  if (push.is_unread) {
    KR_CO_TRY(auto refused, co_await describe_unread(*this, push));
    if (refused) co_return *std::move(refused);
  }
  push.is_new = push.sent.has_value();
  if (push.sent) {
    if (QuotaPort* const quota = quota_of(push.repository))
      KR_CO_CHECK(co_await quota->admit_body(push.repository, push.size));
    KR_CO_CHECK(co_await store_body(*bodies_.writer, push));
    push.sent.reset();
  }
  if (push.pushed_as) KR_CO_CHECK(co_await metadata::put_alias(metadata_, *push.pushed_as, push.manifest));
  KR_CO_TRY(Written written, co_await push_manifest(*this, push));
  if (push.pushed_as && written.what == Written::What::kStored) {
    // If this fails the push stands, and the tags answer with the SHA-256.
    const auto named =
        co_await metadata::name_pushed(metadata_, push.repository, push.manifest, push.tags, *push.pushed_as);
    if (!named) log::warn("registry.push_not_named", "error=\"{}\"", named.error().detail);
  }
  co_return written;
}

net::Task<std::string> Catalog::await_backend(const ManifestPush& push) {
  if (!policy_.write_through || !names_) co_return std::string();
  co_return co_await names_->arrive(push.repository, push.tags, push.manifest);
}

net::Task<registry::RemoveOutcome> Catalog::remove(Repository repository, content::Reference reference,
                                                   registry::Precondition precondition, RequestInfo request) {
  if (const auto* const digest = std::get_if<Digest>(&reference)) {
    if (precondition.any()) {
      KR_CO_TRY(const auto found, co_await find_manifest(*this, repository, *digest));
      if (!found.row || found.row->opaque())
        co_return fail(Code::kNotFound, "{} has no manifest {}", repository, *digest);
    }
    const registry::TagValue itself{*digest, 0};
    if (!precondition.holds(itself)) co_return registry::RemoveOutcome::lost_to(itself);
    KR_CO_CHECK(co_await delete_manifest(std::move(repository), *digest, std::move(request)));
    co_return registry::RemoveOutcome();
  }
  const QualifiedTag name{std::move(repository), std::get<TagName>(reference)};
  const auto attempt = [this, &name, &request](Expectation expect) {
    return delete_tag(name.repository, name.tag, expect, request);
  };
  KR_CO_TRY(const Written written, co_await write_tag_if(*this, name, std::move(precondition), attempt));
  // A missing tag is a 404, whatever was expected of it.
  if (written.lost() && !written.winner) co_return fail(Code::kNotFound, "tag {} not found", name);
  co_return registry::RemoveOutcome{written.lost(), written.winner};
}

net::Task<Written> Catalog::delete_tag(Repository repository, TagName tag, Expectation expect, RequestInfo request) {
  KR_CO_CHECK(co_await prepare_tag_change(*this, repository, tag));
  KR_CO_CHECK(co_await may_delete(*this, repository, tag));
  state::DeleteTag command{repository, tag, expect, backing(repository, tag).hides, metadata_.remembers()};
  KR_CO_TRY(const auto outcome, co_await propose_deletion(*this, std::move(command), tag.str(), std::move(request)));
  if (outcome.done() || outcome.refusal == state::Refusal::kRevision) co_return Written::of(outcome);
  co_return std::unexpected(state::error_of(outcome, fmt::format("delete of tag {}:{}", repository, tag)));
}

net::Task<std::uint32_t> Catalog::delete_manifest(Repository repository, Digest manifest, RequestInfo request,
                                                  bool releases) {
  const bool tombstone = backing(repository, std::nullopt).hides;
  const std::string what = fmt::format("delete of manifest {}@{}", repository, manifest);
  KR_CO_CHECK(co_await prepare_manifest_delete(*this, repository, manifest));
  // An index that was stored without `listed` rows keeps what it lists once it has them.
  state::ListReferrers question{repository, manifest, std::nullopt, 1};
  KR_CO_TRY(const auto seen, co_await metadata::ask(metadata_, metadata_.shards().of(repository), std::move(question),
                                                    Read::kLinearizable));
  if (!seen.indexed) KR_CO_CHECK(co_await metadata_.manifests.index_referrers(repository));
  KR_CO_TRY(auto going, co_await tags_that_may_go(*this, repository, manifest));
  state::DeleteManifest command{repository,
                                manifest,
                                false,
                                tombstone,
                                {.tags = std::move(going), .remember = metadata_.remembers()},
                                metadata_.local_change()};
  command.releases = releases && quota_of(repository) != nullptr;
  KR_CO_TRY(auto outcome, co_await propose_deletion(*this, std::move(command), manifest.str(), std::move(request)));
  if (outcome.refusal == state::Refusal::kReferenced)
    co_return fail(Code::kConflict, "index {} of this repository references the manifest; delete the index first",
                   outcome.detail);
  if (outcome.refusal == state::Refusal::kTagged)
    co_return fail(Code::kUnavailable, "{}: it was tagged {} at the same time; try again", what, outcome.detail);
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, what));
  co_return outcome.removed;
}

net::Task<bool> Catalog::delete_unneeded(Repository repository, Digest manifest, bool releases) {
  KR_CO_CHECK(co_await prepare_manifest_delete(*this, repository, manifest));
  const bool tombstone = backing(repository, std::nullopt).hides;
  state::DeleteManifest command{
      repository, manifest, true, tombstone, {.tags = {}, .is_detached = true}, metadata_.local_change()};
  command.releases = releases && quota_of(repository) != nullptr;
  KR_CO_TRY(const auto outcome, co_await propose_deletion(*this, std::move(command), manifest.str()));
  using state::Refusal;
  const bool is_needed = outcome.refusal == Refusal::kTagged || outcome.refusal == Refusal::kReferenced;
  if (!outcome.done() && !is_needed && outcome.refusal != Refusal::kNoManifest)
    co_return std::unexpected(state::error_of(outcome, "delete of manifest " + manifest.str()));
  co_return outcome.done();
}

}  // namespace kraken::catalog
