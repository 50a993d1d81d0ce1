#include "src/agent/cluster/cluster.h"

#include <algorithm>
#include <deque>

#include "http/errors.h"
#include "http/url.h"
#include "src/base/rng.h"
#include "src/core/pull.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/registry/oci/answers.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr Duration kPendingMax = 15min;  // Uber Kraken's agents poll for as long

std::size_t key_of(const std::string& name) { return std::hash<std::string>{}(name); }

api::MetaInfoQuery metainfo_query(std::string ns, const Digest& digest, HashQuery query) {
  return {.ns = std::move(ns), .digest = {digest}, .hashes = query.known, .wait = query.waits};
}

std::string metainfo_subject(const Digest& digest) { return "metainfo of " + digest.str(); }

std::unexpected<Error> metainfo_error(Error error, const Digest& digest) {
  if (error.code == Code::kPending) return fail(Code::kPending, "{} is being fetched by the cluster", digest);
  if (error.code == Code::kNotFound) return fail(Code::kNotFound, "blob {} not found", digest);
  return std::unexpected(std::move(error));
}

net::Task<void> take_update(std::string line, const p2p::Announcer::TakeUpdate& take) {
  KR_CO_TRY(TorrentInfo update, TorrentInfo::parse(line));
  co_return take(std::move(update));
}

/// Whether one of our nodes has responded. Uber Kraken's build-index has none of the registry's endpoints.
bool is_from_registry(const http::Answer& answer) { return answer.headers.has("Docker-Distribution-Api-Version"); }

}  // namespace

// --- the tracker

net::Task<p2p::AnnounceReply> Cluster::announce(InfoHash infohash, Digest digest, PeerInfo self, p2p::Claim claim) {
  const api::Announce body{.name = digest.hex(),
                           .digest = digest,
                           .info_hash = infohash,
                           .peer = {std::move(self)},
                           .ns = std::move(claim.repository),
                           .capability = claim.wants_capability,
                           .growing = claim.is_growing};
  auto request = api::kTracker.announce_v2({.infohash = {infohash}, .sender = {.is_ours = true}}, body);
  KR_CO_TRY(auto reply, co_await requests_.call(std::move(request), {.key = digest.prefix()}, "announce"));
  co_return reply_of(std::move(reply));
}

p2p::AnnounceReply Cluster::reply_of(api::AnnounceReply reply) {
  constexpr std::size_t kHostBytesMax = 255;
  p2p::AnnounceReply usable{
      .peers = {}, .interval = Duration(reply.interval), .capability = std::move(reply.capability)};
  for (Lenient<PeerInfo>& peer : reply.peers)
    if (!peer.value.ip.empty() && peer.value.ip.size() <= kHostBytesMax) usable.peers.push_back(std::move(peer.value));
  return usable;
}

net::Task<TorrentInfo> Cluster::describe(std::string ns, Digest digest, HashQuery query) {
  const api::MetaInfoQuery parameters = metainfo_query(ns, digest, query);
  const NodeRequest routing{.key = digest.prefix()};
  auto request = api::kTracker.metainfo(parameters);
  if (query.waits) request.limits.pace = api::Pace::kHeld;
  auto info = co_await requests_.call(std::move(request), routing, metainfo_subject(digest));
  if (!info && info.error().code == Code::kUnavailable && knows_origins() && !query.waits &&
      !info.error().is_refusal() && silence() < NodeHealth::kDownAfter) {
    // The trackers may be all that is unreachable. If a node serves the blob, its origin port has the metainfo too.
    const auto served = co_await net::with_deadline(NodeHealth::kProbeAfter, part(ns, digest, 0, 1, requests_.home));
    if (served)
      info = co_await requests_.call(api::kStandardCalls.metainfo(parameters), routing, metainfo_subject(digest));
    // The blob is still coming from a backend.
    if (served && !info && info.error().code == Code::kNotFound) info.error().code = Code::kPending;
  }
  if (!info) co_return metainfo_error(std::move(info).error(), digest);
  if (info->metainfo.digest != digest || info->first > query.known)
    co_return fail(Code::kProtocol, "requested metainfo for {}, but the tracker returned metainfo for {}", digest,
                   info->metainfo.digest);
  co_return info;
}

/// Uber Kraken's tracker ignores `stream`, and sends one line.
net::Task<void> Cluster::follow(std::string ns, Digest digest, std::uint32_t known, TakeUpdate take) {
  const net::Executor caller = co_await boost::asio::this_coro::executor;
  api::MetaInfoQuery parameters = metainfo_query(std::move(ns), digest, {.known = known, .waits = true});
  parameters.stream = true;
  api::Request request = api::kTracker.metainfo(parameters);
  request.limits.pace = api::Pace::kHeld;
  NodeRequest routing{.key = digest.prefix()};
  routing.take_line = [&](std::string line) { return net::on(caller, take_update(std::move(line), take)); };
  KR_CO_TRY(const auto answer, co_await requests_.send(std::move(request), std::move(routing)));
  if (api::is_success(answer.status)) co_return Result<>();
  co_return metainfo_error(api::error_of(answer, metainfo_subject(digest)), digest);
}

net::Task<TorrentInfo> Cluster::describe_when_known(std::string ns, Digest digest, std::uint32_t known_hashes) {
  for (const MonotonicTime began = monotonic_now();;) {
    auto info = co_await describe(ns, digest, {.known = known_hashes});
    if (info || info.error().code != Code::kPending) co_return info;
    if (monotonic_now() - began > kPendingMax)
      co_return fail(Code::kUnavailable, "{} is still being fetched by the cluster after 15 minutes", digest);
    KR_CO_CHECK(co_await net::sleep_for(jittered(std::clamp<Duration>((monotonic_now() - began) / 8, 20ms, 5s))));
  }
}

net::Task<void> Cluster::check_ready(http::Port port, std::string role) {
  auto request = api::kStandardCalls.readiness();
  request.ports = port;
  auto asking = requests_.call(std::move(request), {.key = requests_.home}, role);
  co_return co_await net::with_deadline(NodeHealth::kStuckAfter, std::move(asking), role);
}

net::Task<void> Cluster::tracker_ready() { return check_ready(http::Port::kTrackerPort, "tracker"); }
net::Task<void> Cluster::build_index_ready() { return check_ready(http::Port::kIndexPort, "build index"); }

net::Task<api::HeartbeatReply> Cluster::tell(api::Heartbeat report, std::size_t key) {
  requests_.home = key;
  co_return co_await requests_.call(api::kTracker.heartbeat({}, report), {.key = key},
                                    "reporting this agent to a node");
}

net::Task<std::vector<net::HostPort>> Cluster::tell_all(api::Heartbeat report, std::vector<net::HostPort> nodes) {
  if (nodes.empty()) {
    KR_CO_TRY(nodes, co_await net::with_deadline(NodeHealth::kFallBackAfter, hosts_.trackers->in_order(0)));
  }
  const api::Request request = api::kTracker.heartbeat({}, report);
  std::deque<Hosts> each;
  std::vector<net::Task<http::Answer>> requests;
  for (const net::HostPort& node : nodes) {
    auto sending = requests_.send(request, {.hosts = &each.emplace_back(std::vector{node})});
    requests.push_back(net::with_deadline(NodeHealth::kFallBackAfter, std::move(sending)));
  }
  const auto told = co_await net::parallel(std::move(requests), nodes.size());
  std::vector<net::HostPort> silent;
  for (std::size_t i = 0; i < nodes.size(); ++i)
    if (!told[i]) silent.push_back(nodes[i]);
  co_return silent;
}

// --- the build-index

void Cluster::set_host(const std::string& name, const std::string& address) {
  const std::scoped_lock lock(host_mutex_);
  host_ = fmt::format("name={}&address={}", http::query_escape(name), http::query_escape(address));
}

api::Request Cluster::with_host(api::Request pull) const {
  const std::scoped_lock lock(host_mutex_);
  if (!host_.empty()) pull.headers.add(kAgentHeader, host_);
  return pull;
}

net::Task<Cluster::Tag> Cluster::ask_tag(std::string name, api::Call<api::TagReply> query, NodeRequest request) {
  request.key = key_of(name);
  KR_CO_TRY(auto answer, co_await requests_.send(with_host(std::move(query)), std::move(request)));
  const auto stale = registry::stale_headers(answer.headers);
  if (answer.status == 404) co_return Tag{std::nullopt, stale};
  if (answer.status == 403 && answer.headers.has(http::kRefusedHeader))
    co_return std::unexpected(Error{Code::kDenied, answer.body, Refused::kObject});
  KR_CO_TRY(api::TagReply reply, api::kBuildIndex.get_tag.read(std::move(answer), name.insert(0, "tag ")));
  co_return Tag{reply.body.digest, stale, std::move(reply.pushed_as), std::move(reply.body.manifest),
                TagTraits::parse(reply.traits)};
}

net::Task<Cluster::Tag> Cluster::tag(QualifiedTag tag, std::string known_manifest) {
  const api::TagQuery query{.tag = {std::move(tag)}, .rule = registry::kTagsStrict, .known_manifest = known_manifest};
  return ask_tag(query.tag.str(), api::kBuildIndex.get_tag(query));
}

net::Task<Cluster::Tag> Cluster::upstream_tag(QualifiedTag tag) {
  KR_CO_TRY(auto found, co_await ask_tag(tag.str(), api::kBuildIndex.get_tag({.tag = {tag}, .upstream = {true}})));
  if (found.digest && !found.traits.is_mirrored)
    co_return fail(Code::kUnavailable, "tag {}: the node did not ask its upstream", tag);
  co_return found;
}

net::Task<Cluster::Tag> Cluster::tag_without_quorum(QualifiedTag tag, std::string known_manifest, bool has_fallback) {
  if (has_fallback) KR_CO_CHECK(co_await check_silence(NodeHealth::kStuckAfter));
  auto query =
      api::kBuildIndex.get_tag({.tag = {tag}, .rule = registry::kTagsWithoutQuorum, .known_manifest = known_manifest});
  query.limits.is_optional = has_fallback;
  co_return co_await ask_tag(tag.str(), std::move(query), {.takes_stale_404 = true});
}

net::Task<Cluster::Tag> Cluster::stale_tag(QualifiedTag tag) {
  auto query = api::kBuildIndex.get_tag({.tag = {tag}, .stale = {true}});
  query.limits.pace = api::Pace::kQuick;
  KR_CO_TRY(auto found, co_await ask_tag(tag.str(), std::move(query)));
  if (!found.stale) co_return fail(Code::kProtocol, "tag {}: the node's response does not report its staleness", tag);
  co_return found;
}

net::Task<registry::Page> Cluster::tags(Repository repository, std::string after, std::size_t count,
                                        bool without_quorum) {
  const auto& route = api::kStandardCalls.tags;
  const std::string_view rule = without_quorum ? registry::kTagsWithoutQuorum : registry::kTagsStrict;
  KR_CO_TRY(auto answer,
            co_await requests_.send(route({repository, std::max<std::size_t>(count, 1), after, rule}), {}));
  registry::Page page{.names = {}, .stale = registry::stale_headers(answer.headers)};
  KR_CO_TRY(api::TagListing listing, route.read(std::move(answer), "tags"));
  page.names = std::move(listing.result);
  std::ranges::sort(page.names);
  // Uber Kraken's build-index gives all of them, whatever it is asked.
  std::erase_if(page.names, [&](const std::string& name) { return name <= after; });
  if (page.names.empty()) {
    // To a build-index a repository without tags is as one that does not exist; to a registry it is not.
    const auto known = co_await requests_.send(api::kStandardCalls.oci_tags({.name = repository, .n = 0}), {});
    if (known && known->status == 404 && is_from_registry(*known))
      co_return fail(Code::kNotFound, "repository {} not found", repository);
  }
  page.more = count > 0 && (!listing.links.next.empty() || page.names.size() > count);
  if (page.names.size() > count) page.names.resize(count);
  co_return page;
}

net::Task<Cluster::Referrers> Cluster::referrers(Repository repository, DigestName subject,
                                                 std::optional<DigestName> after) {
  const auto& route = api::kStandardCalls.referrers;
  KR_CO_TRY(auto answer, co_await requests_.send(route({std::move(repository), subject, std::move(after)}), {}));
  if (answer.status == 404)
    co_return fail(Code::kUnsupported,
                   "the cluster does not support the referrers API yet; use the referrers tag schema");
  Referrers page{.json = {}, .more = answer.headers.has("Link"), .stale = registry::stale_headers(answer.headers)};
  KR_CO_TRY(api::VerbatimJson index, route.read(std::move(answer), "referrers of " + subject.str()));
  page.json = std::move(index.text);
  co_return page;
}

net::Task<Digest> Cluster::content_of(DigestName name) {
  auto digest =
      co_await requests_.call(api::kBuildIndex.digest({name.str()}), {.key = name.key().prefix()}, name.str());
  if (!digest && digest.error().code == Code::kNotFound) co_return fail(Code::kNotFound, "digest {} not found", name);
  co_return digest;
}

net::Task<std::optional<Repository>> Cluster::mirror_of(std::string host, Repository repository) {
  const auto& route = api::kBuildIndex.mirror;
  KR_CO_TRY(auto answer, co_await requests_.send(route({repository, std::move(host)}), {}));
  if (answer.status == 204 || !is_from_registry(answer)) co_return std::nullopt;
  if (answer.status == 404) co_return fail(Code::kNotFound, "repository {} is not mirrored for this `ns`", repository);
  co_return route.read(std::move(answer), repository.str());
}

net::Task<hub::Import> Cluster::poll(hub::ImportRequest request) {
  const std::size_t key = key_of(request.name.str());
  auto outcome = co_await requests_.call(hub::poll_call(std::move(request)), {.key = key}, "import");
  if (!outcome && outcome.error().code == Code::kNotFound)  // Uber Kraken's build-index lacks the route.
    co_return fail(Code::kUnsupported, "the server does not report imports");
  co_return outcome;
}

net::Task<std::string> Cluster::hub_description(QualifiedTag name) {
  auto request = api::kBuildIndex.describe_import({name});
  KR_CO_TRY(auto description, co_await requests_.call(std::move(request), {.key = key_of(name.str())}, name.str()));
  co_return std::move(description.text);
}

net::Task<hub::Excerpt> Cluster::excerpt(content::Permit permit, Digest digest, http::Range range) {
  KR_CO_TRY(const Repository repository, permit.repository());
  auto request = api::kBuildIndex.excerpt(
      {repository, digest, fmt::format("{}-{}", range.offset, range.offset + range.length - 1)});
  request.limits.response_bytes += range.length;
  KR_CO_TRY(auto reply, co_await requests_.call(std::move(request), {.key = key_of(digest.hex())}, "range"));
  if (reply.body.size() != range.length)
    co_return fail(Code::kProtocol, "the node sent {} of {} bytes", reply.body.size(), range.length);
  co_return hub::Excerpt{std::move(reply.body), reply.status == api::ExcerptReply::kVerified};
}

net::Task<registry::Page> Cluster::catalog(std::string after, std::size_t count) {
  const auto& route = api::kStandardCalls.catalog;
  KR_CO_TRY(auto answer, co_await requests_.send(route({count, std::move(after)}), {}));
  if (answer.status == 404 && !is_from_registry(answer))
    co_return fail(Code::kUnsupported,
                   "the cluster's build-index does not serve the catalog; request it from the proxy");
  registry::Page page{
      .names = {}, .more = answer.headers.has("Link"), .stale = registry::stale_headers(answer.headers)};
  KR_CO_TRY(api::OciCatalog listing, route.read(std::move(answer), "catalog"));
  page.names = std::move(listing.repositories);
  std::ranges::sort(page.names);
  co_return page;
}

net::Task<std::string> Cluster::manifest_type(Repository repository, Digest digest) {
  const auto& route = api::kStandardCalls.manifest_type;
  KR_CO_TRY(auto answer,
            co_await requests_.send(with_host(route({.name = repository, .reference = digest, .is_pull = true})), {}));
  if (answer.status == 404 && is_from_registry(answer))
    co_return fail(Code::kNotFound, "{} has no manifest {}", repository, digest);
  auto type = route.read(std::move(answer), "manifest");
  if (!type || !Manifest::known(type->media_type))
    co_return fail(Code::kUnsupported, "the cluster's build-index does not report the media type of {}", digest);
  co_return std::move(type->media_type);
}

net::Task<void> Cluster::check_silence(Duration limit) {
  if (silence() < limit) co_return Result<>{};
  KR_CO_TRY(const bool responds, co_await requests_.any_responds(limit));
  if (!responds) co_return fail(Code::kUnavailable, "the cluster is unreachable");
  co_return Result<>{};
}

net::Task<bool> Cluster::is_down() {
  KR_CO_TRY(const bool responds, co_await requests_.any_responds(NodeHealth::kProbeAfter));
  co_return !responds;
}

// --- holders

net::Task<std::string> Cluster::blob(std::string ns, Digest digest, std::uint64_t bytes_max) {
  if (hosts_.origins->empty()) co_return fail(Code::kUnavailable, "no origin is configured; set cluster.hosts");
  auto request = api::kStandardCalls.blob({.ns = std::move(ns), .digest = digest});
  request.limits.response_bytes = bytes_max;
  auto content = co_await requests_.call(std::move(request), {.key = requests_.home}, digest.str());
  // Peers may still have a blob that its backend now denies to the nodes.
  if (!content && content.error().code == Code::kDenied && content.error().refused == Refused::kPaused)
    content.error().refused = Refused::kNothing;
  if (!content) co_return content;
  if (Digest::of(*content) != digest)
    co_return fail(Code::kDigestMismatch, "digest mismatch in blob {} received from a node", digest);
  requests_.count_content(content->size());
  co_return content;
}

net::Task<std::string> Cluster::part(std::string ns, Digest digest, std::uint64_t offset, std::uint64_t bytes,
                                     std::size_t attempt) {
  if (hosts_.origins->empty()) co_return fail(Code::kUnavailable, "no origin is configured; set cluster.hosts");
  auto request = api::kStandardCalls.blob(
      {.ns = std::move(ns), .digest = digest, .range = fmt::format("bytes={}-{}", offset, offset + bytes - 1)});
  request.limits = {.response_bytes = bytes, .pace = api::Pace::kHeld};
  KR_CO_TRY(std::string content,
            co_await requests_.call(std::move(request), {.key = digest.prefix() + attempt}, digest.str()));
  if (content.size() != bytes)
    co_return fail(Code::kProtocol, "a node returned {} of {} bytes of {}", content.size(), bytes, digest);
  requests_.count_content(content.size());
  co_return content;
}

}  // namespace kraken::agent
