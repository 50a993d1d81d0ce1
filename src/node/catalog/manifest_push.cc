#include "src/node/catalog/manifest_push.h"

#include <algorithm>
#include <map>
#include <set>

#include "src/net/parallel.h"
#include "src/node/catalog/backends/backend_importer.h"
#include "src/node/catalog/protected_tags.h"
#include "src/node/catalog/reach.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/lost.h"

namespace kraken::catalog {
namespace {

using state::Refusal;

// References of one manifest that are added at once.
constexpr std::size_t kAtOnce = 64;
// A push that begins again because its push id got too old; twice in a row says that something else is wrong.
constexpr int kTries = 3;

/// The sizes of the blobs that a push has referenced.
using Sizes = std::map<Digest, std::uint64_t>;

struct Tagged {
  std::optional<Written> written;  // none: the repository lacks the manifest
  Duration now{};                  // of the repository's shard
};

Provenance provenance_of(const Catalog& catalog, const ManifestPush& push) {
  return push.provenance ? *push.provenance : catalog.metadata().local_change();
}

state::TagTasks tasks_of(const Catalog& catalog, const ManifestPush& push) {
  if (push.provenance && push.provenance->is_imported()) return {};
  state::TagTasks tasks = catalog.tasks_of(push.repository, push.tags);
  const auto add = [&](std::string reference, bool has_subject) {
    for (std::string& remote : catalog.remotes_of({.repository = push.repository,
                                                   .reference = std::move(reference),
                                                   .has_subject = has_subject,
                                                   .from = push.from,
                                                   .request = push.request}))
      if (!std::ranges::contains(tasks.replicate_to, remote)) tasks.replicate_to.push_back(std::move(remote));
  };
  if (push.tags.empty()) add(push.manifest.str(), push.subject.has_value());
  for (const TagName& tag : push.tags) add(tag.str(), push.subject.has_value() || metadata::names_subject(tag.str()));
  // A remote takes nothing under an upstream's name, so only webhooks hear of a load.
  if (push.is_load)
    std::erase_if(tasks.replicate_to, [](const std::string& to) { return !to.starts_with(state::kNotified); });
  return tasks;
}

// If the repository has the manifest, naming it is one entry. If not, that entry's time makes the push id: a read's
// could be hours old where the shard is quiet.
net::Task<Tagged> tag_what_is_there(Catalog& catalog, const ManifestPush& push) {
  state::Retag command{push.repository,
                       push.tags,
                       push.manifest,
                       push.expect,
                       tasks_of(catalog, push),
                       push.media_type.empty(),
                       kept_tags(catalog, push),
                       provenance_of(catalog, push)};
  command.change = catalog.metadata().tag_change(TagAction::kPush, push.request);
  // Renewing the push time is not an event for webhooks.
  if (push.tags.empty())
    std::erase_if(command.tasks.replicate_to, [](const std::string& to) { return to.starts_with(state::kNotified); });
  KR_CO_TRY(const auto outcome, co_await catalog.metadata().propose(command));
  Tagged tagged;
  tagged.now = outcome.now;
  if (outcome.refusal == Refusal::kNoManifest) co_return tagged;
  if (outcome.refusal == Refusal::kExists) co_return std::unexpected(tag_stays(catalog, push, outcome.detail));
  if (!outcome.done() && outcome.refusal != Refusal::kRevision)
    co_return std::unexpected(state::error_of(outcome, "tag of " + push.repository.str()));
  tagged.written = Written::of(outcome);
  co_return tagged;
}

/// Reports the failure of a step before the last, when nothing of the push is visible yet.
std::unexpected<Error> begin_again(const Error& error, const std::string& what) {
  const bool known = error.code == Code::kDiskFull || error.code == Code::kOverloaded || error.code == Code::kCancelled;
  return fail(known ? error.code : Code::kUnavailable, "{}: {}", what, error.detail);
}

/// Appends the references that hold the manifest and all that it names.
void list_refs(std::vector<state::AddRef>& refs, const ManifestPush& push, PushId id) {
  const state::RefName name{push.repository, push.manifest, id};
  for (const Digest& digest : push.references)
    if (digest != push.manifest) refs.push_back({digest, name, !push.has_its_blobs});
  refs.push_back({push.manifest, name, true});
}

// False: the repository cannot rely on the blob.
net::Task<bool> try_add_ref(Catalog& catalog, state::AddRef command, Sizes& sizes) {
  const bool is_import = command.ref.push.is_import();
  command.members_only = command.members_only && catalog.metadata().members_only() && !is_import;
  const auto outcome = co_await catalog.metadata().propose(command);
  if (!outcome) co_return begin_again(outcome.error(), "reference to " + command.digest.str());
  if (outcome->refusal == Refusal::kNoRecord || outcome->refusal == Refusal::kWrongState) co_return false;
  if (!outcome->done()) co_return std::unexpected(state::error_of(*outcome, "reference to " + command.digest.str()));
  if (is_import || !outcome->blob) co_return true;
  sizes[command.digest] = outcome->blob->size;
  if (!catalog.has_backends()) co_return !metadata::is_lost(*outcome->blob);
  co_return metadata::is_secured(*outcome->blob, catalog.backing(command.ref.repository, std::nullopt).blobs);
}

// Clients skip the upload of a blob that HEAD found in a backend, so it is fetched here.
net::Task<bool> add_ref(Catalog& catalog, state::AddRef command, Sizes& sizes) {
  KR_CO_TRY(const bool is_added, co_await try_add_ref(catalog, command, sizes));
  if (is_added || !catalog.has_backends()) co_return is_added;
  const auto fetched = co_await catalog.importer()->blob(command.ref.repository, command.digest);
  if (!fetched && fetched.error().code == Code::kNotFound) co_return false;
  if (!fetched) co_return begin_again(fetched.error(), "blob " + command.digest.str());
  co_return co_await try_add_ref(catalog, std::move(command), sizes);
}

// Returns the digests that have no record, or no bytes.
net::Task<std::vector<Digest>> add_refs(Catalog& catalog, std::vector<state::AddRef> refs, Sizes& sizes) {
  std::vector<net::Task<bool>> additions;
  for (const state::AddRef& ref : refs) additions.push_back(add_ref(catalog, ref, sizes));
  const auto added = co_await net::parallel(std::move(additions), kAtOnce);
  std::vector<Digest> missing;
  for (std::size_t i = 0; i < added.size(); ++i) {
    if (!added[i]) co_return std::unexpected(added[i].error());
    if (!*added[i]) missing.push_back(refs[i].digest);
  }
  co_return missing;
}

// What is too long for the row is read from the manifest.
state::PutReferrer referrer_of(state::PutManifest command, const ManifestPush& push) {
  state::PutReferrer referrer{std::move(command), true, push.artifact_type, push.annotations};
  if (push.artifact_type.size() <= 255 && push.annotations.size() <= state::kAnnotationsMax) return referrer;
  referrer.described = false;
  referrer.artifact_type.clear();
  referrer.annotations.clear();
  return referrer;
}

net::Task<state::Outcome> propose_manifest(Catalog& catalog, const ManifestPush& push, PushId id, Sizes& sizes,
                                           state::Admission admission = {}) {
  state::PutManifest command{push.repository,
                             push.manifest,
                             id,
                             push.media_type,
                             push.size,
                             push.references,
                             push.subject,
                             push.tags,
                             push.expect,
                             tasks_of(catalog, push),
                             kept_tags(catalog, push),
                             provenance_of(catalog, push)};
  command.change = catalog.metadata().tag_change(TagAction::kPush, push.request);
  command.admission = admission;
  for (const Digest& digest : push.references) command.sizes.push_back(sizes[digest]);
  command.sizes.push_back(sizes[push.manifest]);
  if (push.subject || Manifest::is_index_type(push.media_type))
    return catalog.metadata().propose(referrer_of(std::move(command), push));
  return catalog.metadata().propose(command);
}

// The deepest first, so that nothing is there before what it names. False: the push id got too old.
net::Task<bool> put_brought(Catalog& catalog, const std::vector<std::vector<ManifestPush>>& brought, PushId id,
                            Sizes& sizes) {
  for (auto level = brought.rbegin(); level != brought.rend(); ++level) {
    std::vector<net::Task<state::Outcome>> proposals;
    for (const ManifestPush& push : *level) proposals.push_back(propose_manifest(catalog, push, id, sizes));
    const auto outcomes = co_await net::parallel(std::move(proposals), kAtOnce);
    for (std::size_t i = 0; i < outcomes.size(); ++i) {
      const std::string what = "push of " + (*level)[i].manifest.str();
      if (!outcomes[i]) co_return begin_again(outcomes[i].error(), what);
      if (outcomes[i]->refusal == Refusal::kPushTooOld) co_return false;
      if (!outcomes[i]->done()) co_return std::unexpected(state::error_of(*outcomes[i], what));
    }
  }
  co_return true;
}

/// What an index lists cannot be deleted once its entry is there. Until then it can, and then it comes along again.
net::Task<> bring_back(Catalog& catalog, const ManifestPush& index, PushId id) {
  if (index.children.empty()) co_return Result<>{};
  KR_CO_TRY(const Reached below, co_await reach(catalog, index));
  std::vector<state::AddRef> refs;
  Sizes sizes;
  for (const auto& level : below.brought)
    for (const ManifestPush& child : level) list_refs(refs, child, id);
  if (refs.empty()) co_return Result<>{};
  KR_CO_TRY(const auto missing, co_await add_refs(catalog, std::move(refs), sizes));
  KR_CO_TRY(const bool in_time, co_await put_brought(catalog, below.brought, id, sizes));
  if (!in_time || !missing.empty())
    co_return fail(Code::kUnavailable, "content referenced by index {} was deleted during the push; try again",
                   index.manifest);
  co_return Result<>{};
}

std::vector<DigestName> each_once(const std::vector<DigestName>& names) {
  std::vector<DigestName> once;
  std::set<DigestName> seen;
  std::ranges::copy_if(names, std::back_inserter(once),
                       [&](const DigestName& name) { return seen.insert(name).second; });
  return once;
}

/// Spells the missing digests as the manifests do.
std::vector<DigestName> names_of(const std::vector<Digest>& missing, const ManifestPush& push, const Reached& below) {
  std::vector<Descriptor> by_sha512 = push.by_sha512;
  for (const auto& level : below.brought)
    for (const ManifestPush& child : level) by_sha512.append_range(child.by_sha512);
  std::vector<DigestName> names;
  for (const Digest& digest : missing) names.push_back(metadata::written_as(digest, by_sha512));
  return names;
}

/// A mirror may have copied some platforms of an image and not the others.
void leave_out_missing(ManifestPush& push, Reached& reached) {
  const std::set<DigestName> missing(reached.missing.begin(), reached.missing.end());
  const auto leave_out = [&](ManifestPush& from) {
    std::erase_if(from.references,
                  [&](const Digest& digest) { return missing.contains(metadata::written_as(digest, from.by_sha512)); });
  };
  leave_out(push);
  for (auto& level : reached.brought) std::ranges::for_each(level, leave_out);
  reached.missing.clear();
}

struct Gathered {
  Reached reached;
  std::string why;  // something is missing all the same
};

/// Finds what the index reaches, and asks other clusters for what is missing, unless one of them has sent the index.
net::Task<Gathered> gather(Catalog& catalog, const ManifestPush& push) {
  const Policy& policy = catalog.policy();
  Gathered below;
  KR_CO_TRY(below.reached, co_await reach(catalog, push));
  if (below.reached.missing.empty()) co_return below;
  if (catalog.allows_sparse_indexes(push.repository)) co_return below;
  if (!policy.from_remotes || !policy.has_remotes() || !push.from.empty() || push.is_load) co_return below;

  MissingImages missing{.repository = push.repository, .references = {}, .manifests = {}};
  for (const TagName& tag : push.tags) missing.references.push_back(tag.str());
  if (push.tags.empty()) missing.references.push_back(push.manifest.str());
  for (const DigestName& name : below.reached.missing)
    if (const auto digest = name.sha256()) missing.manifests.push_back(*digest);
  KR_CO_TRY(below.why, co_await policy.from_remotes(std::move(missing)));
  KR_CO_TRY(below.reached, co_await reach(catalog, push));
  co_return below;
}

net::Task<bool> is_attachment(Catalog& catalog, const ManifestPush& push) {
  const auto subject =
      push.subject || push.tags.size() != 1 ? push.subject : metadata::subject_of(push.tags.front().str());
  if (!subject) co_return false;
  KR_CO_TRY(const auto image, co_await catalog.metadata().manifests.get(push.repository, *subject));
  co_return image.row.has_value();
}

/// `sizes` has all that the push references. What a backup restores is not refused.
net::Task<QuotaPort::Admitted> ask_quota(Catalog& catalog, const ManifestPush& push, const Sizes& sizes) {
  QuotaPort* const quota = catalog.quota_of(push.repository);
  if (quota == nullptr || provenance_of(catalog, push).origin == Origin::kRestored) co_return QuotaPort::Admitted();
  Addition addition{.repository = push.repository, .is_index = Manifest::is_index_type(push.media_type)};
  addition.is_part = push.tags.empty() && !push.subject && push.request.action != TagAction::kUndelete;
  KR_CO_TRY(addition.is_attachment, co_await is_attachment(catalog, push));
  std::vector<Digest> digests;
  for (const auto& [digest, bytes] : sizes) digests.push_back(digest);
  KR_CO_TRY(const auto shares, co_await metadata::shares_of(catalog.metadata(), push.repository, digests));
  for (std::size_t i = 0; i < digests.size(); ++i)
    if (shares[i].uses == 0) addition.bytes += sizes.at(digests[i]);
  co_return co_await quota->admit(std::move(addition));
}

/// The references of a failed push expire after an hour. Until then, a quota would not count their blobs at all.
net::Task<> withdraw(Catalog& catalog, std::vector<state::AddRef> refs) {
  if (catalog.quota_of(refs.front().ref.repository) == nullptr) co_return Result<>();
  std::vector<net::Task<>> removals;
  for (const state::AddRef& one : refs) removals.push_back(catalog.metadata().blobs.unref(one.digest, one.ref));
  for (const auto& removed : co_await net::parallel(std::move(removals), kAtOnce)) KR_CO_CHECK(removed);
  co_return Result<>();
}

Result<> check_blocks(const Catalog& catalog, const Digest& manifest, std::span<const Digest> references = {}) {
  const BlockList& blocks = catalog.metadata().blocks();
  KR_CHECK(blocks.check(manifest));
  for (const Digest& digest : references) KR_CHECK(blocks.check(digest));
  return {};
}

}  // namespace

net::Task<std::string> read_manifest(Catalog& catalog, Repository repository, Digest digest) {
  auto body = co_await catalog.read_body(repository, digest);
  if (body || body.error().code != Code::kNotFound || catalog.metadata().members_only()) co_return body;
  KR_CO_CHECK(co_await catalog.metadata().blobs.mount(repository, digest));
  co_return co_await catalog.read_body(std::move(repository), digest);
}

net::Task<std::optional<Written>> tag_image(Catalog& catalog, TtlCache<std::string>& image_types, ManifestPush& push) {
  KR_CO_CHECK(check_blocks(catalog, push.manifest));
  // A read for each put would cost two fifths of their rate, because it makes the store write all that was applied.
  // The entry itself finds out whether this repository has the image.
  const WallTime now = system_clock().wall();
  push.media_type = image_types.find(push.manifest.str(), now).value_or("");
  if (push.media_type.empty()) {
    const auto found = co_await catalog.metadata().manifests.get(push.repository, push.manifest, Read::kLocal);
    if (!found || !found->row || found->row->opaque() || Manifest::is_index_type(found->row->media_type))
      co_return std::nullopt;
    push.media_type = found->row->media_type;
    image_types.add(push.manifest.str(), push.media_type, WallTime::max(), now);
  }
  KR_CO_CHECK(co_await look_at_kept(catalog, push));
  KR_CO_TRY(Tagged there, co_await tag_what_is_there(catalog, push));
  co_return std::move(there.written);
}

namespace {

net::Task<Written> store_manifest(Catalog& catalog, ManifestPush push) {
  metadata::Client& client = catalog.metadata();
  if (push.tags.size() > state::kTagsMax)
    co_return fail(Code::kInvalidArgument, "the push has {} tags; the limit is {}", push.tags.size(), state::kTagsMax);
  if (push.references.size() > kManifestReferencesMax)
    co_return fail(Code::kInvalidArgument, "the manifest has {} references; the limit is {}", push.references.size(),
                   kManifestReferencesMax);
  KR_CO_CHECK(check_blocks(catalog, push.manifest, push.references));
  const std::string what = fmt::format("push of {}@{}", push.repository, push.manifest);
  KR_CO_CHECK(co_await look_at_kept(catalog, push));
  KR_CO_TRY(Gathered gathered, co_await gather(catalog, push));
  Reached& below = gathered.reached;
  if (!below.missing.empty() && catalog.allows_sparse_indexes(push.repository)) leave_out_missing(push, below);
  const bool complete = below.brought.empty() && below.missing.empty();
  // Retag needs a tag to write, or a push time to renew.
  const bool may_retag = complete && (!push.tags.empty() || provenance_of(catalog, push).is_recorded());

  for (int tries = 0; tries < kTries; ++tries) {
    Duration now{};
    const auto recent =
        push.is_new && tries == 0 ? client.recent_time(client.shards().of(push.repository)) : std::nullopt;
    if (recent) {
      now = *recent;
    } else if (may_retag) {
      KR_CO_TRY(Tagged there, co_await tag_what_is_there(catalog, push));
      if (there.written) co_return *std::move(there.written);
      now = there.now;
    } else {
      KR_CO_TRY(now, co_await client.tick(client.shards().of(push.repository)));
    }

    const PushId id = client.new_push(now);
    std::vector<state::AddRef> refs;
    Sizes sizes;
    list_refs(refs, push, id);
    for (const auto& level : below.brought)
      for (const ManifestPush& child : level) list_refs(refs, child, id);
    const std::set<DigestName> known_missing(below.missing.begin(), below.missing.end());
    std::erase_if(refs, [&](const state::AddRef& one) { return known_missing.contains(one.digest); });
    KR_CO_TRY(const auto without_record, co_await add_refs(catalog, refs, sizes));
    std::vector<DigestName> missing = names_of(without_record, push, below);
    missing.append_range(below.missing);
    Result<QuotaPort::Admitted> admitted;
    if (missing.empty()) admitted = co_await ask_quota(catalog, push, sizes);
    if (!admitted || !missing.empty()) KR_CO_CHECK(co_await withdraw(catalog, refs));
    KR_CO_CHECK(admitted);
    if (!missing.empty()) co_return Written::lacking(each_once(missing), std::move(gathered.why));

    KR_CO_TRY(const bool in_time, co_await put_brought(catalog, below.brought, id, sizes));
    if (!in_time) continue;
    KR_CO_TRY(const auto outcome, co_await propose_manifest(catalog, push, id, sizes, admitted->how));
    if (outcome.refusal == Refusal::kPushTooOld) continue;
    std::erase_if(refs, [&](const state::AddRef& one) { return one.ref.manifest != push.manifest; });
    if (!outcome.done()) KR_CO_CHECK(co_await withdraw(catalog, std::move(refs)));
    if (outcome.refusal == Refusal::kRevision) co_return Written::of(outcome);
    if (outcome.refusal == Refusal::kExists) co_return std::unexpected(tag_stays(catalog, push, outcome.detail));
    if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, what));
    const bool lists_images = outcome.detail.empty();
    if (!lists_images) KR_CO_CHECK(co_await bring_back(catalog, push, id));
    co_return Written::of(outcome);
  }
  co_return fail(Code::kUnavailable, "{}: timed out; try again", what);
}

}  // namespace

net::Task<Written> push_manifest(Catalog& catalog, ManifestPush push) {
  const bool has_allowance = Manifest::is_index_type(push.media_type) && catalog.quota_of(push.repository) != nullptr;
  if (!has_allowance) co_return co_await store_manifest(catalog, std::move(push));
  const state::EndAllowance end{push.repository, push.references};
  auto pushed = co_await store_manifest(catalog, std::move(push));
  const bool is_refused = pushed ? pushed->lost() : !pushed.error().retryable();
  if (is_refused) std::ignore = co_await catalog.metadata().propose(end);  // otherwise it ends within the hour
  co_return pushed;
}

net::Task<> import_manifest(Catalog& catalog, ManifestPush push) {
  metadata::Client& client = catalog.metadata();
  KR_CO_CHECK(check_blocks(catalog, push.manifest));
  KR_CO_TRY(const Duration now, co_await client.tick(client.shards().of(push.repository)));
  const PushId id = PushId::for_import(now);
  std::vector<state::AddRef> refs;
  Sizes sizes;
  list_refs(refs, push, id);
  KR_CO_CHECK(co_await add_refs(catalog, refs, sizes));
  KR_CO_TRY(const auto outcome, co_await propose_manifest(catalog, push, id, sizes));
  if (outcome.done()) co_return Result<>();
  if (outcome.refusal != Refusal::kExists)
    co_return std::unexpected(state::error_of(outcome, "import of " + push.manifest.str()));

  KR_CO_TRY(const auto winner, co_await client.manifests.get(push.repository, push.manifest));
  if (!winner.row || winner.row->push != id)
    for (const state::AddRef& ref : refs) KR_CO_CHECK(co_await client.blobs.unref(ref.digest, ref.ref));
  if (!winner.row) co_return fail(Code::kNotFound, "manifest {} was deleted", push.manifest);
  co_return Result<>();
}

}  // namespace kraken::catalog
