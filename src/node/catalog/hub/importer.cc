#include "src/node/catalog/hub/importer.h"

#include "src/net/deadline.h"
#include "src/node/metadata/lost.h"
#include "src/registry/hub/names.h"

namespace kraken::hub {
namespace {

using namespace std::chrono_literals;

constexpr Duration kResultTtl = 3s;  // agents try each node in turn, which must not repeat a failed import

}  // namespace

net::Task<std::string> Importer::read_stored(content::Permit permit, Digest digest, std::optional<http::Range> range,
                                             std::uint64_t bytes_max) {
  KR_CO_TRY(const auto source,
            co_await deps_.store.open(std::move(permit), digest,
                                      {.from = content::ReadOptions::From::kStored, .range = range}));
  co_return co_await content::read_all(*source, bytes_max);
}

bool Importer::names_commit(const TagName& tag) const { return is_commit(part_of(tag).revision.str()); }

bool Importer::is_importing(const QualifiedTag& name) const {
  return importing_.find(name.str(), system_clock().wall()).has_value();
}

net::Task<Digest> Importer::resolve(backend::HubClient& hub, QualifiedTag name) {
  const Part part = part_of(name.tag);
  const bool is_file = !part.name.empty() && part.name != Part::kListing;
  if (is_commit(part.revision.str())) {
    KR_CO_TRY(const auto known, co_await imported(name));
    if (known) co_return *known;
    if (is_file) co_return co_await import_commit(hub, name, {});
  }
  if (is_file) co_return fail(Code::kNotFound, "{} is not the name of a revision", name.tag);
  KR_CO_TRY(const auto revision, co_await find_revision(hub, {name.repository, part.revision}));
  if (!revision.is_confirmed && !names_commit(name.tag)) {
    KR_CO_TRY(const auto cached, co_await deps_.metadata.tags.get(name.repository, name.tag));
    if (cached.row) co_return fail(Code::kUnavailable, "the hub has not confirmed {}", name);
  }
  KR_CO_TRY(const TagName commit, tag_of_part({tag_of(revision.commit).value(), part.name}));
  KR_CO_TRY(const auto stored, co_await imported({name.repository, commit}));
  if (stored) co_return *stored;
  if (!names_commit(name.tag)) remember(importing_, name.str(), true, kImportTimeout);
  auto manifest = co_await import_commit(hub, {name.repository, commit}, revision);
  remember(importing_, name.str(), false, Duration::zero());
  // The hub has the revision, so a missing file proves no deletion (Place::tag).
  if (!manifest && manifest.error().code == Code::kNotFound) manifest.error().refused = Refused::kPaused;
  // The hub's clients must not stay on the last commit that was small enough.
  const auto listing = tag_of_part({name.tag, Part::kListing});
  if (!manifest && manifest.error().code == Code::kTooLarge && part.name.empty() && listing)
    (void)co_await poll({{name.repository, *listing}, ""});
  co_return manifest;
}

net::Task<backend::HubRevision> Importer::find_revision(backend::HubClient& hub, QualifiedTag name) {
  KR_CO_TRY(const std::string wanted, revision_of(name.tag));
  KR_CO_TRY(const std::string id, co_await spelled_id(hub, name.repository));
  KR_CO_TRY(auto revision, co_await hub.find(id, wanted));
  if (!revision && wanted == "latest") {
    KR_CO_TRY(revision, co_await hub.find(id, "main"));
  }
  if (!revision) {
    remember(at_hub_, name.repository.str(), true, 1min);
    co_return fail(Code::kNotFound, "{} has no revision {}", id, name.tag);
  }
  if (!is_commit(revision->commit) || !is_id(revision->id) || (is_commit(wanted) && wanted != revision->commit))
    co_return fail(Code::kProtocol, "the hub returned an invalid description of {}", id);
  co_return *revision;
}

net::Task<FilesPtr> Importer::listing_of(backend::HubClient& hub, QualifiedTag commit) {
  KR_CO_TRY(commit.tag, tag_of_part({commit.tag, Part::kListing}));
  KR_CO_TRY(const Digest digest, co_await resolve(hub, commit));
  KR_CO_TRY(const auto manifest, co_await files_of(commit.repository, digest));
  co_return co_await listings_.expand(*manifest, [&](Digest list) {
    return read_stored(content::Permit::for_repair(commit.repository), list, std::nullopt, kListingBytesMax);
  });
}

net::Task<artifact::Files> Importer::select_files(backend::HubClient& hub, QualifiedTag commit,
                                                  backend::HubRevision revision) {
  const Part part = part_of(commit.tag);
  if (part.name.empty() || part.name == Part::kListing) {
    KR_CO_TRY(auto all,
              co_await builder_.list(hub, revision, part.name.empty() ? kManifestReferencesMax : kListedFilesMax));
    all.hub_part = part.name;
    co_return all;
  }
  KR_CO_TRY(const auto listing, co_await listing_of(hub, {commit.repository, part.revision}));
  auto files = files_of_part(*listing, part.name);
  if (files.empty()) co_return fail(Code::kNotFound, "tag {} not found", commit);
  co_return artifact::Files{std::move(files), listing->revision, listing->hub_id, part.name};
}

net::Task<std::string> Importer::spelled_id(const backend::HubClient& hub, Repository repository) {
  const std::string& prefix = hub.options().strip_prefix;
  const std::size_t stripped = repository.str().starts_with(prefix) ? prefix.size() : 0;
  KR_CO_TRY(const std::string id, id_of(repository.str().substr(stripped)));
  KR_CO_TRY(const auto page, co_await deps_.metadata.tags.list(repository, "", 1));
  for (const auto& tag : page.tags) {
    const auto files = co_await files_of(repository, tag.row.digest);
    if (files && http::equal_ignoring_case((*files)->hub_id, id)) co_return (*files)->hub_id;
  }
  const std::string spelled = spellings_.find(repository.str(), system_clock().wall()).value_or("").erase(0, stripped);
  co_return http::equal_ignoring_case(spelled, id) ? spelled : id;
}

net::Task<std::optional<Digest>> Importer::imported(QualifiedTag commit) {
  KR_CO_TRY(const auto tag, co_await deps_.metadata.tags.get(commit.repository, commit.tag));
  if (!tag.row || !tag.row->provenance.is_imported()) co_return std::nullopt;
  KR_CO_TRY(const auto blob, co_await deps_.metadata.blobs.get(tag.row->digest));
  if (!blob.readable() || metadata::is_lost(*blob.row)) co_return std::nullopt;
  co_return tag.row->digest;
}

net::Task<Digest> Importer::import_commit(backend::HubClient& hub, QualifiedTag commit, backend::HubRevision revision) {
  const std::string spelling = spellings_.find(commit.repository.str(), system_clock().wall())
                                   .value_or(hub.options().strip_prefix + revision.id);
  // The order is read again for each poll, so two nodes that disagree about it do not wait for each other for long.
  Result<ImportState> state = ImportState::kRunning;
  for (const MonotonicTime end = system_clock().monotonic() + kImportTimeout;;) {
    KR_CO_TRY(const auto known, co_await imported(commit));
    if (known) co_return *known;
    const auto nodes = deps_.nodes_before(Digest::of(commit.str()));
    if (nodes.empty() || !state || *state != ImportState::kRunning || system_clock().monotonic() > end) break;
    state = co_await poll_node(nodes.front(), commit, spelling);
    if (!state && state.error().code == Code::kCancelled) co_return std::unexpected(state.error());
  }
  if (auto recent = built_.find(commit.str(), system_clock().wall()); recent && !*recent) co_return *recent;
  const auto work = [=, this, &hub](const auto&) { return build(hub, commit, revision); };
  KR_CO_CHECK(co_await runs_.join(scope_, "build of " + commit.str(), work, kImportTimeout));
  co_return built_.find(commit.str(), system_clock().wall())
      .value_or(fail(Code::kUnavailable, "the import of {} has to be repeated", commit));
}

net::Task<ImportState> Importer::poll_node(std::string label, QualifiedTag name, std::string spelling) {
  KR_CO_TRY(const Import found,
            co_await deps_.nodes.call(std::move(label), poll_call({std::move(name), std::move(spelling)})));
  co_return found.state;
}

net::Task<> Importer::build(backend::HubClient& hub, QualifiedTag commit, backend::HubRevision revision) {
  KR_CO_TRY(auto content, co_await net::with_deadline(kImportTimeout, select_files(hub, commit, std::move(revision))));
  auto built = co_await net::with_deadline(kImportTimeout, builder_.build(hub, commit, std::move(content)));
  remember(built_, commit.str(), std::move(built), kResultTtl);
  co_return Result<>();
}

}  // namespace kraken::hub
