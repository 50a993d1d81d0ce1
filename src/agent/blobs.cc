#include "src/agent/blobs.h"

#include <nlohmann/json.hpp>

#include "src/base/log.h"
#include "src/core/manifest_json.h"
#include "src/net/deadline.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

/// When no node supplies a manifest, its few bytes come from a neighbour at once or not at all.
constexpr Duration kNeighboursPatience = 3s;
/// An agent that knows no origins gets every manifest from the swarm, which may take longer.
constexpr Duration kSwarmPatience = 1min;
/// Of a cold layer that waits for earlier ones. containerd allows 30 s for the headers, and the upstream needs some.
constexpr Duration kClientTurnWaitMax = 15s;
constexpr Duration kAheadTurnWaitMax = 10min;
/// A client's read ends when this many sources in a row have replaced a failed one without delivering a byte.
constexpr std::size_t kReopensMax = 2;

/// Whether another source, or the same one a second time, may succeed.
bool is_recoverable(Code code) {
  return code == Code::kCorrupt || code == Code::kIo || code == Code::kDiskFull || code == Code::kDigestMismatch;
}

bool names_its_type(const std::string& manifest) {
  const auto json = parse_manifest_json(manifest);
  if (!json) return false;
  const auto type = json->find("mediaType");
  return type != json->end() && type->is_string() && !type->get_ref<const std::string&>().empty();
}

}  // namespace

net::Task<content::SourcePtr> Blobs::open_named(BlobRequest request) {
  auto named = co_await named_.check(request.ns, request.digest);
  if (named) co_return co_await providers_.open(std::move(request));
  if (named.error().code != Code::kNotFound) co_return std::unexpected(std::move(named).error());
  // The blob may be being pushed to that repository. That opens the push's own swarm, and never the cache.
  KR_CO_TRY(auto info, co_await cluster_.describe_when_known(request.ns, request.digest));
  if (info.swarm() == request.digest) co_return co_await providers_.open(std::move(request));
  OpenedBlob push;
  KR_CO_TRY(push.download, co_await scheduler_.download(request.ns, std::move(info), request.medium));
  co_return co_await providers_.source_of(std::move(push), std::nullopt);
}

content::SourcePtr Blobs::with_failover(std::string ns, Digest digest, content::SourcePtr source) {
  return std::make_unique<content::Failover>(std::move(source),
                                             std::bind_front(&Blobs::reopen, this, std::move(ns), digest), kReopensMax);
}

net::Task<content::SourcePtr> Blobs::reopen(std::string ns, Digest digest, const content::Attempt& attempt) {
  BlobRequest request{std::move(ns), digest};
  if (const auto& failure = attempt.failure) {
    const bool is_wrong_blob = failure->code == Code::kDigestMismatch;
    // A client that has part of a wrong blob must not get a proper end.
    if (!is_recoverable(failure->code) || (is_wrong_blob && attempt.has_begun)) co_return std::unexpected(*failure);
    log::warn("agent.source_failed", "at={} error={}", attempt.offset, failure->to_string());
    if (failure->code == Code::kDiskFull || (attempt.is_last && !is_wrong_blob)) request.medium = p2p::Medium::kMemory;
  }
  co_return co_await open_named(std::move(request));
}

net::Task<content::SourcePtr> Blobs::fetch(std::string ns, Digest digest, Duration patience) {
  BlobRequest request{ns, digest};
  auto source = co_await providers_.open(request, patience);
  if (!source && is_recoverable(source.error().code)) {
    const Code code = source.error().code;
    if (code == Code::kDiskFull || code == Code::kIo) request.medium = p2p::Medium::kMemory;
    source = co_await providers_.open(std::move(request), patience);
  }
  if (!source) co_return source;
  co_return with_failover(std::move(ns), digest, *std::move(source));
}

net::Task<void> Blobs::fetch_ahead(std::string ns, Digest digest) {
  KR_CO_TRY(const auto turn, co_await images_.take_turn(ns, digest, kAheadTurnWaitMax));
  std::ignore = co_await fetch(std::move(ns), digest);  // a failure shows when the client gets to this layer
  co_return Result<>{};
}

net::Task<void> Blobs::cache(content::Checked blob) {
  const Digest& digest = blob.digest;
  KR_CO_CHECK(co_await fetch(blob.permit.name(), digest));
  KR_CO_CHECK(co_await small_.wait_kept(digest));
  if (!storage_.cached_bytes(digest))
    co_return fail(Code::kDiskFull, "blob {} does not fit in the agent's cache", digest);
  co_return Result<>{};
}

net::Task<void> Blobs::remove_blob(Digest digest) {
  KR_CO_CHECK(co_await small_.wait_kept(digest));
  KR_CO_CHECK(co_await scheduler_.remove(digest));
  co_return co_await storage_.remove(digest);
}

net::Task<std::uint64_t> Blobs::stat(content::Checked blob) {
  const auto& [permit, digest] = blob;
  KR_CO_CHECK(co_await named_.check(permit.name(), digest));
  if (const auto bytes = storage_.cached_bytes(digest)) co_return *bytes;
  KR_CO_TRY(const auto info, co_await cluster_.describe_when_known(permit.name(), digest, HashQuery::kNone));
  if (info.swarm() != digest) co_return fail(Code::kNotFound, "blob {} is still being pushed", digest);
  co_return info.metainfo.length;
}

net::Task<content::SourcePtr> Blobs::open(content::Checked checked, content::ReadOptions options) {
  const auto& [permit, digest] = checked;
  if (options.from != content::ReadOptions::From::kAnywhere) {
    if (permit.scope() != content::Permit::Scope::kCluster) KR_CO_CHECK(co_await named_.check(permit.name(), digest));
    BlobRequest request{permit.name(), digest};
    KR_CO_TRY(OpenedBlob here, co_await providers_.open_here(request));
    if (!here.source) co_return fail(Code::kNotFound, "blob {} is not in the cache", digest);
    co_return std::move(here.source);
  }
  if (options.must_be_complete) {
    KR_CO_CHECK(co_await named_.check(permit.name(), digest));
    co_return co_await fetch(permit.name(), digest);
  }
  const MonotonicTime start = system_clock().monotonic();
  const bool is_cached = storage_.cached_bytes(digest).has_value();
  KR_CO_TRY(const auto turn, co_await images_.take_turn(permit.name(), digest, kClientTurnWaitMax));
  auto blob = co_await open_named(BlobRequest{permit.name(), digest});
  if (!blob) {
    pulls_.record_failure(checked, start, blob.error());
    co_return std::unexpected(std::move(blob).error());
  }
  auto source = with_failover(permit.name(), digest, *std::move(blob));
  source = images_.observe(permit.name(), digest, std::move(source),
                           std::bind_front(&Blobs::fetch_ahead, this, permit.name()));
  co_return pulls_.track(checked, start, is_cached, std::move(source));
}

net::Task<std::string> Blobs::read(content::Checked blob, std::uint64_t bytes_max) {
  return read_named(blob.permit.name(), blob.digest, bytes_max);
}

net::Task<std::string> Blobs::read_named(std::string ns, Digest digest, std::uint64_t bytes_max) {
  KR_CO_CHECK(co_await named_.check(ns, digest));
  BlobRequest request{.ns = std::move(ns), .digest = digest, .bytes_max = bytes_max};
  KR_CO_TRY(OpenedBlob here, co_await providers_.open_here(request));
  if (here.source) {
    const auto source = with_failover(std::move(request.ns), digest, std::move(here.source));
    co_return co_await content::read_all(*source, bytes_max);
  }
  KR_CO_TRY(OpenedBlob opened, co_await providers_.open_elsewhere(request));
  auto source =
      co_await providers_.source_of(std::move(opened), providers_.goes_direct() ? kNeighboursPatience : kSwarmPatience);
  if (!source && source.error().code != Code::kDeadlineExceeded)
    source = co_await fetch(request.ns, digest, kNeighboursPatience);
  if (!source && source.error().code == Code::kDeadlineExceeded)
    co_return fail(Code::kUnavailable, "timed out fetching {} from nodes and peers", digest);
  if (!source) co_return std::unexpected(std::move(source).error());
  co_return co_await content::read_all(**source, bytes_max);
}

net::Task<registry::ManifestContent> Blobs::get(content::Permit permit, registry::Reference reference) {
  return net::with_deadline(NodeRequest::kTimeout, find_manifest(std::move(permit), std::move(reference)),
                            "the manifest");
}

net::Task<registry::ManifestContent> Blobs::find_manifest(content::Permit permit, registry::Reference reference) {
  KR_CO_TRY(Repository repository, permit.repository());
  TagLookup::Found found;
  const auto* tag = std::get_if<TagName>(&reference);
  if (tag != nullptr) {
    const QualifiedTag name{repository, *tag};
    KR_CO_TRY(found, co_await tags_.find(
                         name, providers_.goes_direct() ? TagLookup::Want::kManifestToo : TagLookup::Want::kDigest));
    if (!found.manifest.empty()) small_.take(found.digest, std::move(found.manifest));
  } else {
    found.digest = std::get<Digest>(reference);
    KR_CO_CHECK(co_await names_.check(repository, found.digest));
  }
  auto content = co_await content_of(repository, found, tag != nullptr);
  if (content || !found.stale || found.stale->is_backends) co_return content;
  // The tag may have moved away from a manifest that has been deleted since.
  const QualifiedTag name{repository, *tag};
  KR_CO_TRY(found, co_await tags_.find_strict(name));
  co_return co_await content_of(std::move(repository), std::move(found), true);
}

net::Task<registry::ManifestContent> Blobs::get_stale(content::Permit permit, TagName tag) {
  KR_CO_TRY(Repository repository, permit.repository());
  const QualifiedTag name{repository, std::move(tag)};
  KR_CO_TRY(auto found, co_await tags_.find_stale(name));
  co_return co_await content_of(std::move(repository), std::move(found), true);
}

net::Task<registry::ManifestContent> Blobs::get_upstream(content::Permit permit, TagName tag) {
  KR_CO_TRY(Repository repository, permit.repository());
  const QualifiedTag name{repository, std::move(tag)};
  KR_CO_TRY(auto found, co_await tags_.find_upstream(name));
  co_return co_await content_of(std::move(repository), std::move(found), true);
}

net::Task<registry::ManifestContent> Blobs::content_of(Repository repository, TagLookup::Found found, bool tagged) {
  const Digest digest = found.digest;
  const bool is_new = !storage_.cached_bytes(digest);
  auto body = co_await read_named(repository.str(), digest, kManifestBytesMax);
  // What a tag names exists, so a blob that is not there is trouble, and never a 404.
  if (!body && tagged && body.error().code == Code::kNotFound) body.error().code = Code::kUnavailable;
  if (!body) co_return std::unexpected(std::move(body).error());
  // By digest anything may be asked for here; what is no manifest is unknown as one.
  auto manifest = Manifest::parse(*body, "");
  if (!manifest) co_return fail(Code::kNotFound, "{} is not a manifest: {}", digest, manifest.error().detail);
  const bool has_node = !found.stale || !found.stale->remembered;  // a merely busy one also calls its tags stale
  const bool has_many = ImageLookup::is_divided(*manifest);        // an earlier pull may have taken only some
  if ((is_new || has_many) && has_node && providers_.goes_direct())
    images_.begin(repository.str(), digest, *manifest, direct_max_);
  if (tagged && (!found.stale || found.stale->is_backends)) names_.confirm(repository, digest);
  names_.add_children(repository, digest, *manifest);
  std::string type = std::move(manifest->media_type);
  if (!names_its_type(*body)) {
    KR_CO_TRY(type, co_await names_.type(repository, digest, std::move(type)));
  }
  if (!tagged && providers_.goes_direct() && names_.take_unreported(repository, digest))
    scope_.spawn("agent.report_manifest", names_.report(repository, digest));
  co_return registry::ManifestContent{
      digest, std::move(type), *std::move(body), 0, found.stale, std::move(found.pushed_as), false, found.traits};
}

net::Task<registry::Page> Blobs::list(Repository repository, std::string after, std::size_t count) {
  return tags_.tags(std::move(repository), std::move(after), count);
}

net::Task<registry::Page> Blobs::catalog(std::string after, std::size_t count) {
  return tags_.catalog(std::move(after), count);
}

}  // namespace kraken::agent
