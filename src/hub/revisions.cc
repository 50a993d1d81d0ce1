#include "src/hub/revisions.h"

#include "src/hub/names.h"

namespace kraken::hub {
namespace {

using namespace std::chrono_literals;

constexpr Duration kCommitTtl = 30s;
constexpr Duration kPollTtl = 10min;
constexpr Duration kImportWaitMax = 10min;

std::string cache_key(const Repository& repository, const std::string& revision) {
  return Digest::of(repository.str() + ":" + revision).hex();
}

}  // namespace

net::Task<Revisions::Found> Revisions::find(Request request) {
  if (auto known = by_commit_.find(cache_key(request.repository, request.revision), system_clock().wall()))
    co_return Found{.revision = *std::move(known)};
  Result<Found> found = Found{ImportState::kNoRevision};
  if (const auto digest = Digest::from_hex(request.revision)) {
    found = co_await read(request, *digest);
  } else if (const auto tag = tag_of(request.revision)) {
    found = co_await find_tag(request, *tag);
  }
  if (!found && found.error().code == Code::kNotFound) co_return Found{ImportState::kNoRevision};
  co_return found;
}

net::Task<Revisions::Found> Revisions::find_tag(Request request, TagName tag) {
  const std::string key = cache_key(request.repository, request.revision);
  if (polled_.find(key, system_clock().wall()))
    if (auto found = co_await read(request, tag)) co_return found;

  const auto state = co_await await_import({request.repository, tag}, request.name);
  if (state && *state != ImportState::kReady) co_return Found{*state};
  if (!state && (state.error().code == Code::kTooLarge || state.error().code == Code::kInvalidArgument))
    co_return std::unexpected(state.error());
  // Even if no node responds, an agent may remember the tag.
  auto found = co_await read(request, tag);
  // The first read may have ended while the nodes were waiting for a silent hub.
  if (!found && state && found.error().retryable()) found = co_await read(request, tag);
  if (!found && !state && state.error().code != Code::kUnsupported) co_return std::unexpected(state.error());
  const WallTime now = system_clock().wall();
  if (found) polled_.add(key, true, now + kPollTtl, now);
  co_return found;
}

net::Task<ImportState> Revisions::await_import(QualifiedTag name, std::string spelling) {
  for (const MonotonicTime end = system_clock().monotonic() + kImportWaitMax; system_clock().monotonic() < end;) {
    KR_CO_TRY(const ImportState state, co_await imports_.poll(name, spelling));
    if (state != ImportState::kRunning) co_return state;
  }
  co_return fail(Code::kUnavailable, "{} is still being imported; try again later", name.str());
}

net::Task<Revisions::Found> Revisions::read(Request request, registry::Reference reference) {
  KR_CO_TRY(const auto manifest, co_await manifests_.get(request.repository, reference));
  const auto revision = std::make_shared<Revision>();
  revision->manifest = manifest.digest;
  revision->commit = manifest.digest.hex();
  KR_CO_TRY(revision->content, artifact::parse(manifest.body));

  // Clients ask for the commit next, so it must lead to this manifest. In a copy of an import it may not.
  const std::string& commit = revision->content.revision;
  if (is_commit(commit) && std::holds_alternative<TagName>(reference)) {
    const auto known = by_commit_.find(cache_key(request.repository, commit), system_clock().wall());
    if (known && (*known)->manifest == manifest.digest) co_return Found{.revision = *known};
    if (commit == request.revision) {
      revision->commit = commit;
    } else {
      const auto tagged = co_await manifests_.get(request.repository, tag_of(commit).value());
      if (tagged && tagged->digest == manifest.digest) revision->commit = commit;
    }
  }
  const WallTime now = system_clock().wall();
  by_commit_.add(cache_key(request.repository, revision->commit), revision, now + kCommitTtl, now);
  co_return Found{.revision = revision};
}

}  // namespace kraken::hub
