#include "src/agent/blobs.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "src/agent/sources/download_source.h"
#include "src/base/log.h"
#include "src/core/manifest_json.h"
#include "src/net/deadline.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

/// For a manifest that no node gives: its few bytes come from a neighbour at once or not at all.
constexpr Duration kNeighboursPatience = 3s;
/// The same where neighbours are all that is known.
constexpr Duration kSwarmPatience = 1min;

bool names_its_type(const std::string& manifest) {
  const auto json = parse_manifest_json(manifest).value_or(nullptr);
  const auto type = json.find("mediaType");
  return type != json.end() && type->is_string() && !type->get_ref<const std::string&>().empty();
}

}  // namespace

net::Task<content::SourcePtr> Blobs::open_here(Digest digest) {
  if (auto small = small_.find(digest)) co_return memory_source(std::move(small));
  KR_CO_TRY(auto cached, co_await storage_.open_cached(digest));
  co_return cached ? cached_source(storage_, *std::move(cached)) : nullptr;
}

net::Task<content::SourcePtr> Blobs::open_blob(std::string ns, Digest digest, p2p::Medium medium, std::optional<Duration> patience) {
  KR_CO_TRY(auto info, co_await images_.take(ns, digest));
  if (medium == p2p::Medium::kAny) {
    KR_CO_TRY(auto here, co_await open_here(digest));
    if (here) co_return here;
  }
  KR_CO_TRY(auto opened, co_await or_from_peers(open_with_nodes(ns, digest, std::move(info), medium), cluster_, scheduler_, ns, digest));
  co_return co_await source_of(std::move(opened), patience);
}

net::Task<Opened> Blobs::open_with_nodes(std::string ns, Digest digest, std::optional<TorrentInfo> info, p2p::Medium medium) {
  const auto is_small = [&] { return goes_direct() && info->metainfo.length <= direct_max_ && info->swarm() == digest && !storage_.has_part(digest); };
  if (!info || (!info->is_hashed() && !is_small())) {
    if (auto running = co_await scheduler_.join(ns, digest)) co_return running;
    auto described = co_await cluster_.describe_when_known(ns, digest);
    if (described) info = *std::move(described);
    if (!info) co_return std::unexpected(described.error());
    if (described && info->swarm() == digest && !info->growth) named_.record(ns, digest, {});
  }
  if (is_small()) {
    const MonotonicTime began = system_clock().monotonic();
    auto fetched = co_await small_.fetch(ns, digest, direct_max_, info->growth ? nullptr : std::make_shared<const MetaInfo>(info->metainfo));
    if (fetched || fetched.error().code == Code::kCancelled) co_return fetched;
    log::debug("agent.direct_failed", "digest={} error={}", digest.str(), fetched.error().to_string());
    if (fetched.error().is_refusal() || (cluster_.heard() < began && (co_await cluster_.is_down()).value_or(true))) co_return fetched;
  }
  co_return co_await scheduler_.download(ns, *std::move(info), medium, images_.place_of(ns, digest));
}

/// A manifest is small: straight from a holder, without asking for its metainfo first.
net::Task<Opened> Blobs::open_manifest(std::string ns, Digest digest, std::uint64_t bytes_max) {
  if (goes_direct()) {
    auto fetched = co_await small_.fetch(ns, digest, bytes_max, nullptr);
    if (fetched || fetched.error().is_refusal() || cluster_.silence() >= NodeHealth::kDownAfter) co_return fetched;
    if (const Code code = fetched.error().code; code == Code::kNotFound || code == Code::kTooLarge || code == Code::kCancelled) co_return fetched;
  }
  co_return co_await open_with_nodes(std::move(ns), digest, std::nullopt, p2p::Medium::kAny);
}

net::Task<content::SourcePtr> Blobs::source_of(Opened opened, std::optional<Duration> patience) {
  if (auto* bytes = std::get_if<SmallBlobs::Bytes>(&opened)) co_return memory_source(std::move(*bytes));
  auto download = std::get<std::shared_ptr<p2p::Download>>(std::move(opened));
  if (download->is_window()) {
    passed_total_.add();
  } else if (patience) {
    KR_CO_CHECK(co_await download->wait_complete(*patience));
  }
  co_return std::make_unique<DownloadSource>(storage_, cluster_.knows_origins(), std::move(download));
}

net::Task<content::SourcePtr> Blobs::open_named(std::string ns, Digest digest, p2p::Medium medium) {
  auto named = co_await named_.check(ns, digest);
  if (named) co_return co_await open_blob(std::move(ns), digest, medium);
  if (named.error().code != Code::kNotFound) co_return std::unexpected(std::move(named).error());
  // It may be being pushed there. That opens the push's own swarm, and never the cache.
  KR_CO_TRY(auto info, co_await cluster_.describe_when_known(ns, digest));
  if (info.swarm() == digest) co_return co_await open_blob(std::move(ns), digest, medium);
  KR_CO_TRY(auto download, co_await scheduler_.download(ns, std::move(info), medium));
  co_return co_await source_of(std::move(download), std::nullopt);
}

content::SourcePtr Blobs::stream_of(std::string ns, Digest digest, content::SourcePtr source) {
  std::vector<content::Provider> providers{std::bind_front(&Blobs::reopen, this, ns, digest, false), std::bind_front(&Blobs::reopen, this, std::move(ns), digest, true)};
  return std::make_unique<content::Failover>(std::move(source), std::move(providers), content::Failover::Order::kAgainAfterProgress);
}

net::Task<content::SourcePtr> Blobs::reopen(std::string ns, Digest digest, bool is_last, const content::Attempt& attempt) {
  if (!attempt.failure) co_return co_await open_named(std::move(ns), digest, p2p::Medium::kAny);
  const Code code = attempt.failure->code;
  // A client that has part of a wrong blob must not get a proper end.
  const bool may_continue = code == Code::kCorrupt || code == Code::kIo || code == Code::kDiskFull || (code == Code::kDigestMismatch && !attempt.has_begun);
  if (!may_continue) co_return std::unexpected(*attempt.failure);
  log::warn("agent.source_failed", "at={} error={}", attempt.offset, attempt.failure->to_string());
  const bool avoids_disk = code == Code::kDiskFull || (is_last && code != Code::kDigestMismatch);
  co_return co_await open_named(std::move(ns), digest, avoids_disk ? p2p::Medium::kMemory : p2p::Medium::kAny);
}

net::Task<content::SourcePtr> Blobs::fetch(std::string ns, Digest digest, Duration patience) {
  auto source = co_await open_blob(ns, digest, p2p::Medium::kAny, patience);
  const Code code = source ? Code::kInternal : source.error().code;
  if (code == Code::kDigestMismatch || code == Code::kCorrupt || code == Code::kDiskFull || code == Code::kIo)
    source = co_await open_blob(ns, digest, code == Code::kDiskFull || code == Code::kIo ? p2p::Medium::kMemory : p2p::Medium::kAny, patience);
  if (!source) co_return source;
  co_return stream_of(std::move(ns), digest, *std::move(source));
}

net::Task<void> Blobs::fetch_ahead(std::string ns, Digest digest) {
  std::ignore = co_await fetch(std::move(ns), digest);  // a failure shows when the client gets to this layer
  co_return Result<>{};
}

net::Task<void> Blobs::cache(content::Checked blob) {
  const Digest& digest = blob.digest;
  KR_CO_CHECK(co_await fetch(blob.permit.name(), digest));
  KR_CO_CHECK(co_await small_.wait_kept(digest));
  if (!storage_.cached_bytes(digest)) co_return fail(Code::kDiskFull, "blob {} does not fit in the agent's cache", digest.str());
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
  if (info.swarm() != digest) co_return fail(Code::kNotFound, "blob {} is still being pushed", digest.str());
  co_return info.metainfo.length;
}

net::Task<content::SourcePtr> Blobs::open(content::Checked checked, content::ReadOptions options) {
  const auto& [permit, digest] = checked;
  if (options.from != content::ReadOptions::From::kAnywhere) {
    if (permit.scope() != content::Permit::Scope::kCluster) KR_CO_CHECK(co_await named_.check(permit.name(), digest));
    KR_CO_TRY(auto here, co_await open_here(digest));
    if (!here) co_return fail(Code::kNotFound, "blob {} is not in the cache", digest.str());
    co_return here;
  }
  if (options.must_be_complete) {
    KR_CO_CHECK(co_await named_.check(permit.name(), digest));
    co_return co_await fetch(permit.name(), digest);
  }
  const MonotonicTime start = system_clock().monotonic();
  const bool is_cached = storage_.cached_bytes(digest).has_value();
  auto blob = co_await open_named(permit.name(), digest, p2p::Medium::kAny);
  if (!blob) {
    pulls_.record_failure(digest, start, blob.error());
    co_return std::unexpected(std::move(blob).error());
  }
  auto source = stream_of(permit.name(), digest, *std::move(blob));
  source = images_.observe(permit.name(), digest, std::move(source), std::bind_front(&Blobs::fetch_ahead, this, permit.name()));
  co_return pulls_.track(digest, start, is_cached, std::move(source));
}

net::Task<std::string> Blobs::read(content::Checked blob, std::uint64_t bytes_max) { return read_named(blob.permit.name(), blob.digest, bytes_max); }

net::Task<std::string> Blobs::read_named(std::string ns, Digest digest, std::uint64_t bytes_max) {
  KR_CO_CHECK(co_await named_.check(ns, digest));
  KR_CO_TRY(auto here, co_await open_here(digest));
  if (here) {
    const auto source = stream_of(ns, digest, std::move(here));
    co_return co_await content::read_all(*source, bytes_max);
  }
  KR_CO_TRY(auto opened, co_await or_from_peers(open_manifest(ns, digest, bytes_max), cluster_, scheduler_, ns, digest));
  auto source = co_await source_of(std::move(opened), goes_direct() ? kNeighboursPatience : kSwarmPatience);
  if (!source && source.error().code != Code::kDeadlineExceeded) source = co_await fetch(ns, digest, kNeighboursPatience);
  if (!source && source.error().code == Code::kDeadlineExceeded) co_return fail(Code::kUnavailable, "timed out fetching {} from nodes and peers", digest.str());
  if (!source) co_return std::unexpected(std::move(source).error());
  co_return co_await content::read_all(**source, bytes_max);
}

net::Task<registry::ManifestContent> Blobs::get(content::Permit permit, registry::Reference reference) {
  return net::with_deadline(NodeRequest::kTimeout, find_manifest(std::move(permit), std::move(reference)), "the manifest");
}

net::Task<registry::ManifestContent> Blobs::find_manifest(content::Permit permit, registry::Reference reference) {
  KR_CO_TRY(Repository repository, permit.repository());
  TagLookup::Found found;
  const auto* tag = std::get_if<TagName>(&reference);
  if (tag != nullptr) {
    const QualifiedTag name{repository, *tag};
    KR_CO_TRY(found, co_await tags_.find(name, goes_direct() ? TagLookup::Want::kManifestToo : TagLookup::Want::kDigest));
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
  auto getting = content_of(std::move(repository), std::move(found), true);
  co_return co_await std::move(getting);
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
  if (!manifest) co_return fail(Code::kNotFound, "{} is not a manifest: {}", digest.str(), manifest.error().detail);
  const bool has_node = !found.stale || !found.stale->remembered;  // a merely busy one also calls its tags stale
  const bool has_many = manifest->references.size() > ImageLookup::kBatchBlobsMax;  // an earlier pull may have taken only some
  if ((is_new || has_many) && has_node && goes_direct()) images_.begin(repository.str(), digest, *manifest, direct_max_);
  if (tagged && (!found.stale || found.stale->is_backends)) names_.confirm(repository, digest);
  names_.add_children(repository, digest, *manifest);
  std::string type = std::move(manifest->media_type);
  if (!names_its_type(*body)) {
    auto asking = names_.type(repository, digest, std::move(type));
    KR_CO_TRY(type, co_await std::move(asking));
  }
  if (!tagged && goes_direct() && names_.take_unreported(repository, digest)) scope_.spawn("agent.report_manifest", names_.report(repository, digest));
  co_return registry::ManifestContent{digest, std::move(type), *std::move(body), 0, found.stale, std::move(found.pushed_as), false, found.traits};
}

net::Task<registry::Page> Blobs::list(Repository repository, std::string after, std::size_t count) {
  return tags_.tags(std::move(repository), std::move(after), count);
}

net::Task<registry::Page> Blobs::catalog(std::string after, std::size_t count) {
  return tags_.catalog(std::move(after), count);
}

}  // namespace kraken::agent
