#include "src/hub/import/importer.h"

#include "src/base/log.h"
#include "src/hub/names.h"
#include "src/metadata/catalog.h"
#include "src/metadata/lost.h"
#include "src/net/deadline.h"

namespace kraken::hub {
namespace {

using namespace std::chrono_literals;

constexpr Duration kPollWait = 1s;
constexpr Duration kImportTimeout = 30min;
constexpr Duration kResultTtl = 3s;  // agents try each node in turn, which must not repeat a failed import
constexpr std::size_t kRunsMax = 1000;

template <class Value>
void remember(TtlCache<Value>& cache, std::string key, std::type_identity_t<Value> value, Duration ttl) {
  const WallTime now = system_clock().wall();
  cache.add(std::move(key), std::move(value), now + ttl, now);
}

}  // namespace

net::Task<ImportState> Importer::poll(QualifiedTag name, std::string spelling) {
  const Repository& repository = name.repository;
  KR_CO_TRY(const auto known, co_await net::with_deadline(2 * kPollWait, deps_.metadata.get_tag(repository, name.tag),
                                                          "reading the tag"));
  if (known.row) co_return ImportState::kReady;
  if (scope_.size() >= kRunsMax) co_return fail(Code::kOverloaded, "too many imports are running");
  if (repository_of(spelling).value_or(Repository()) == repository)
    remember(spellings_, repository.str(), std::move(spelling), 1h);

  const auto work = [this, name](const auto&) { return net::with_deadline(kImportTimeout, import_tag(name)); };
  const auto done = co_await runs_.join(scope_, "import of " + name.str(), work, kPollWait);
  if (done) co_return ImportState::kReady;
  const Code code = done.error().code;
  if (code == Code::kPending) co_return ImportState::kRunning;
  if (code == Code::kDenied) co_return ImportState::kGated;
  if (code == Code::kTooLarge || code == Code::kInvalidArgument) co_return std::unexpected(done.error());
  if (code != Code::kNotFound) co_return std::unexpected(done.error().as(Code::kUnavailable));
  KR_CO_TRY(const auto tags, co_await deps_.metadata.list_tags(repository, "", 1));
  const bool exists = tags.repository_known || at_hub_.find(repository.str(), system_clock().wall());
  co_return exists ? ImportState::kNoRevision : ImportState::kNoRepository;
}

net::Task<> Importer::import_tag(QualifiedTag name) {
  const auto* const place = deps_.backends == nullptr ? nullptr : deps_.backends->for_tag(name.repository, name.tag);
  const bool is_upstream = place != nullptr && !place->is_written;
  if (is_upstream) {
    const auto digest = co_await place->tag(name.repository, name.tag);
    if (!digest && digest.error().code != Code::kNotFound)
      log::warn("hub.import_failed", "tag={} error=\"{}\"", name.str(), digest.error().detail);
    KR_CO_CHECK(digest);
  }
  KR_CO_TRY(const auto found,
            co_await metadata::find_tag(deps_.metadata, name.repository, name.tag, metadata::Intent::kChange));
  if (!found.row) co_return fail(Code::kNotFound, "tag {} not found", name.str());
  co_return Result<>();
}

net::Task<Digest> Importer::resolve(backend::HubClient& hub, QualifiedTag name) {
  KR_CO_TRY(const std::string wanted, revision_of(name.tag));
  if (is_commit(wanted)) {
    KR_CO_TRY(const auto known, co_await imported(name));
    if (known) co_return *known;
  }
  KR_CO_TRY(const std::string id, co_await spelled_id(hub, name.repository));
  KR_CO_TRY(const auto revision, co_await hub.find(id, wanted));
  if (!revision) {
    remember(at_hub_, name.repository.str(), true, 1min);
    co_return fail(Code::kNotFound, "{} has no revision {}", id, name.tag.str());
  }
  if (!is_commit(revision->commit) || !is_id(revision->id) || (is_commit(wanted) && wanted != revision->commit))
    co_return fail(Code::kProtocol, "the hub returned an invalid description of {}", id);
  co_return co_await import_commit(hub, {name.repository, tag_of(revision->commit).value()}, *revision);
}

net::Task<std::string> Importer::spelled_id(const backend::HubClient& hub, Repository repository) {
  const std::string& prefix = hub.options().strip_prefix;
  const std::size_t stripped = repository.str().starts_with(prefix) ? prefix.size() : 0;
  KR_CO_TRY(const std::string id, id_of(repository.str().substr(stripped)));
  KR_CO_TRY(const auto page, co_await deps_.metadata.list_tags(repository, "", 1));
  for (const auto& tag : page.tags) {
    const auto files = co_await files_of(repository, tag.row.digest);
    if (files && http::equal_ignoring_case((*files)->hub_id, id)) co_return (*files)->hub_id;
  }
  const std::string spelled = spellings_.find(repository.str(), system_clock().wall()).value_or("").erase(0, stripped);
  co_return http::equal_ignoring_case(spelled, id) ? spelled : id;
}

net::Task<std::optional<Digest>> Importer::imported(QualifiedTag commit) {
  KR_CO_TRY(const auto tag, co_await deps_.metadata.get_tag(commit.repository, commit.tag));
  if (!tag.row || !tag.row->provenance.is_imported()) co_return std::nullopt;
  KR_CO_TRY(const auto blob, co_await deps_.metadata.get_blob(tag.row->digest));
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
      .value_or(fail(Code::kUnavailable, "the import of {} has to be repeated", commit.str()));
}

net::Task<ImportState> Importer::poll_node(ring::Address node, QualifiedTag name, std::string spelling) {
  http::ClientRequest request;
  request.host = node.host;
  request.port = node.port;
  request.target = poll_target(name, spelling);
  request.timeout = 10 * kPollWait;
  KR_CO_TRY(auto response, co_await deps_.client.send(std::move(request)));
  KR_CO_TRY(const std::string body, co_await response.read_all(4096));
  co_return parse_poll(response.status, body);
}

net::Task<> Importer::build(backend::HubClient& hub, QualifiedTag commit, backend::HubRevision revision) {
  auto built = co_await net::with_deadline(kImportTimeout, builder_.build(hub, commit.repository, std::move(revision)));
  remember(built_, commit.str(), std::move(built), kResultTtl);
  co_return Result<>();
}

net::Task<std::vector<Digest>> Importer::candidates(Repository repository, Digest digest) {
  KR_CO_TRY(const auto needs, co_await deps_.metadata.get_needs(digest));
  std::vector<Digest> manifests;
  for (const auto& ref : needs.refs) {
    if (ref.manifest == digest) co_return std::vector<Digest>();  // reading it would wait for this very lookup
    if (ref.repository == repository) manifests.push_back(ref.manifest);
  }
  if (!manifests.empty() || needs.refs.size() < metadata::state::kNeedsShown) co_return manifests;
  // Hundreds of models may share a tokenizer.
  KR_CO_TRY(const auto page, co_await deps_.metadata.list_tags(repository, "", metadata::state::kPageMax));
  for (const auto& tag : page.tags)
    if (tag.row.digest != digest) manifests.push_back(tag.row.digest);
  co_return manifests;
}

net::Task<Importer::Location> Importer::locate(backend::HubClient& hub, Repository repository, Digest digest) {
  KR_CO_TRY(const auto manifests, co_await candidates(repository, digest));
  Error last{Code::kNotFound, fmt::format("no revision of {} has blob {}", repository.str(), digest.str())};
  for (const Digest& manifest : manifests) {
    const auto content = co_await files_of(repository, manifest);
    if (!content && (content.error().retryable() || content.error().code == Code::kCancelled)) last = content.error();
    if (!content) continue;
    const auto& [files, commit, id] = **content;
    const auto file = std::ranges::find(files, digest, &artifact::File::digest);
    if (file == files.end() || !is_commit(commit)) continue;
    // A pushed manifest can have any annotations, and must not direct the cluster's token to another repository.
    const auto genuine = co_await resolve(hub, {repository, tag_of(commit).value()});
    if (!genuine) last = genuine.error();
    if (genuine && *genuine == manifest) co_return Location{{id, commit}, {file->path, file->bytes}};
  }
  co_return std::unexpected(std::move(last));
}

net::Task<std::shared_ptr<const artifact::Files>> Importer::files_of(Repository repository, Digest manifest) {
  if (auto known = files_.find(manifest.hex(), system_clock().wall())) co_return *std::move(known);
  KR_CO_TRY(const std::string body, co_await deps_.read(std::move(repository), manifest));
  KR_CO_TRY(auto parsed, co_await deps_.pool.run([&body] { return artifact::parse(body); }));
  auto files = std::make_shared<const artifact::Files>(std::move(parsed));
  remember(files_, manifest.hex(), files, 1h);
  co_return files;
}

}  // namespace kraken::hub
