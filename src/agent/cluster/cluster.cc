#include "src/agent/cluster/cluster.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/errors.h"
#include "http/url.h"
#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/registry/oci/answers.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr std::size_t kAnnounceBytesMax = 1u << 20;
constexpr Duration kPendingMax = 15min;  // stock's agents poll so long (facts §1.5)

MonotonicTime now() { return system_clock().monotonic(); }

NodeRequest metainfo_request(const std::string& ns, const Digest& digest, HashQuery query) {
  return {.target = fmt::format("/namespace/{}/blobs/{}/metainfo?hashes={}{}", http::path_escape(ns), digest.str(),
                                query.known, query.waits ? "&wait=true" : ""),
          .key = digest.prefix(),
          .bytes_max = TorrentInfo::kJsonBytesMax,
          .kind = query.waits ? NodeRequest::Kind::kHeld : NodeRequest::Kind::kNormal};
}

Result<> check_metainfo_status(const NodeResponse& response, const Digest& digest) {
  if (response.status == 200) return {};
  if (response.status == 202) return fail(Code::kPending, "{} is being fetched by the cluster", digest.str());
  if (response.status == 404) return fail(Code::kNotFound, "blob {} not found", digest.str());
  return std::unexpected(http::error_from(response.status, response.body, fmt::format("metainfo of {}", digest.str())));
}

net::Task<void> take_update(std::string line, const p2p::Announcer::TakeUpdate& take) {
  KR_CO_TRY(TorrentInfo update, TorrentInfo::parse(line));
  co_return take(std::move(update));
}

}  // namespace

// --- the tracker

net::Task<p2p::AnnounceReply> Cluster::announce(InfoHash infohash, Digest digest, PeerInfo self, p2p::Claim claim) {
  nlohmann::ordered_json body;
  body["name"] = digest.hex();
  body["digest"] = digest.str();
  body["info_hash"] = infohash.json();
  nlohmann::ordered_json peer;
  peer["peer_id"] = self.peer_id.json();
  peer["ip"] = self.ip;
  peer["port"] = self.port;
  peer["origin"] = self.origin;
  peer["complete"] = self.complete;
  body["peer"] = peer;
  if (!claim.repository.empty()) body["namespace"] = claim.repository;
  if (claim.wants_capability) body["capability"] = true;
  if (claim.is_growing) body["growing"] = true;
  NodeRequest question{
      .method = http::Method::kPost,
      .target = "/announce/" + infohash.hex(),
      // Ours: a node then hands out one holder first and leaves the rest to the swarm (src/node/tracker/routes.h).
      .headers = {{"Content-Type", "application/json"}, {"Kraken-Swarm", "1"}},
      .body = body.dump(),
      .key = digest.prefix(),
      .bytes_max = kAnnounceBytesMax,
      .is_optional = true};
  auto answer = co_await requests_.send(*hosts_.trackers, std::move(question));
  KR_CO_CHECK(answer);
  if (answer->status != 200) co_return std::unexpected(http::error_from(answer->status, answer->body, "announce"));
  const nlohmann::json reply = nlohmann::json::parse(answer->body, nullptr, false);
  if (!reply.is_object()) co_return fail(Code::kProtocol, "announce: the response is not a JSON object");
  co_return parse_reply(reply);
}

p2p::AnnounceReply Cluster::parse_reply(const nlohmann::json& reply) {
  p2p::AnnounceReply out;
  if (const auto interval = reply.find("interval"); interval != reply.end() && interval->is_number_integer())
    out.interval = Duration(interval->get<std::int64_t>());
  if (const auto capability = reply.find("capability"); capability != reply.end() && capability->is_string())
    out.capability = capability->get<std::string>();
  if (const auto peers = reply.find("peers"); peers != reply.end() && peers->is_array()) {
    for (const nlohmann::json& entry : *peers)
      if (auto parsed = PeerInfo::from_json(entry)) out.peers.push_back(*std::move(parsed));
  }
  return out;
}

net::Task<TorrentInfo> Cluster::describe(std::string ns, Digest digest, HashQuery query) {
  NodeRequest question = metainfo_request(ns, digest, query);
  auto asked = co_await requests_.send(*hosts_.trackers, question);
  if (!asked && asked.error().code == Code::kUnavailable && knows_origins() && !query.waits &&
      !asked.error().is_refusal() && silence() < NodeHealth::kDownAfter) {
    // The trackers may be all that is unreachable. If a node serves the blob, its origin port has the metainfo too.
    question.target.insert(0, "/internal");
    const auto served = co_await net::with_deadline(NodeHealth::kProbeAfter, part(ns, digest, 0, 1, requests_.home));
    if (served) asked = co_await requests_.send(*hosts_.origins, std::move(question));
    if (served && asked && asked->status == 404) asked->status = 202;  // it is still coming from a backend
  }
  KR_CO_TRY(const auto answer, std::move(asked));
  KR_CO_CHECK(check_metainfo_status(answer, digest));
  KR_CO_TRY(TorrentInfo info, TorrentInfo::parse(answer.body));
  if (info.metainfo.digest != digest || info.first > query.known)
    co_return fail(Code::kProtocol, "requested metainfo for {}, but the tracker returned metainfo for {}", digest.str(),
                   info.metainfo.digest.str());
  co_return info;
}

/// Uber Kraken's tracker ignores `stream`, and sends one line.
net::Task<void> Cluster::follow(std::string ns, Digest digest, std::uint32_t known, TakeUpdate take) {
  const net::Executor caller = co_await boost::asio::this_coro::executor;
  NodeRequest question = metainfo_request(ns, digest, {.known = known, .waits = true});
  question.target += "&stream=true";
  question.take_line = [&](std::string line) { return net::on(caller, take_update(std::move(line), take)); };
  KR_CO_TRY(const auto answer, co_await requests_.send(*hosts_.trackers, std::move(question)));
  co_return check_metainfo_status(answer, digest);
}

net::Task<TorrentInfo> Cluster::describe_when_known(std::string ns, Digest digest, std::uint32_t known_hashes) {
  for (const MonotonicTime began = now();;) {
    auto info = co_await describe(ns, digest, {.known = known_hashes});
    if (info || info.error().code != Code::kPending) co_return info;
    if (now() - began > kPendingMax)
      co_return fail(Code::kUnavailable, "{} is still being fetched by the cluster after 15 minutes", digest.str());
    KR_CO_CHECK(co_await net::sleep_for(jittered(std::clamp<Duration>((now() - began) / 8, 20ms, 5s))));
  }
}

net::Task<void> Cluster::check_ready(Hosts& hosts, std::string role) {
  NodeRequest question{.target = "/readiness", .key = requests_.home};
  KR_CO_TRY(const auto answer,
            co_await net::with_deadline(NodeHealth::kStuckAfter, requests_.send(hosts, std::move(question)), role));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, role));
  co_return Result<>{};
}

net::Task<void> Cluster::tracker_ready() { return check_ready(*hosts_.trackers, "tracker"); }
net::Task<void> Cluster::build_index_ready() { return check_ready(*hosts_.build_indexes, "build index"); }

namespace {

constexpr const char* kAgentsPath = "/agents";

http::Headers json_headers() { return {{"Content-Type", "application/json"}}; }

}  // namespace

net::Task<std::string> Cluster::tell(std::string presence, std::size_t key) {
  requests_.home = key;
  NodeRequest question{.method = http::Method::kPost,
                       .target = kAgentsPath,
                       .headers = json_headers(),
                       .body = std::move(presence),
                       .key = key,
                       .bytes_max = 16 << 20,
                       .is_optional = true};
  KR_CO_TRY(auto answer, co_await requests_.send(*hosts_.trackers, std::move(question)));
  if (answer.status != 200)
    co_return std::unexpected(http::error_from(answer.status, answer.body, "reporting this agent to a node"));
  co_return std::move(answer.body);
}

net::Task<std::string> Cluster::post_tracker(std::string path, std::string body, std::optional<std::size_t> key,
                                             NodeRequest::Kind kind) {
  NodeRequest question{.method = http::Method::kPost,
                       .target = path,
                       .body = std::move(body),
                       .key = key.value_or(requests_.home),
                       .bytes_max = 16 << 20,
                       .kind = kind};
  KR_CO_TRY(auto answer, co_await requests_.send(*hosts_.trackers, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, path));
  co_return std::move(answer.body);
}

net::Task<std::vector<net::HostPort>> Cluster::tell_all(std::string presence, std::vector<net::HostPort> nodes) {
  if (nodes.empty()) {
    KR_CO_TRY(nodes, co_await net::with_deadline(NodeHealth::kFallBackAfter, hosts_.trackers->in_order(0)));
  }
  const NodeRequest question{
      .method = http::Method::kPost, .target = kAgentsPath, .headers = json_headers(), .body = std::move(presence)};
  std::deque<Hosts> each;
  std::vector<net::Task<NodeResponse>> requests;
  for (const net::HostPort& node : nodes)
    requests.push_back(
        net::with_deadline(NodeHealth::kFallBackAfter, requests_.send(each.emplace_back(std::vector{node}), question)));
  const auto told = co_await net::parallel(std::move(requests), nodes.size());
  std::vector<net::HostPort> silent;
  for (std::size_t i = 0; i < nodes.size(); ++i)
    if (!told[i]) silent.push_back(nodes[i]);
  co_return silent;
}

// --- the build-index

namespace {

Result<Digest> digest_in(std::string_view text) {
  while (!text.empty() && (text.back() == '\n' || text.back() == '\r')) text.remove_suffix(1);
  return Digest::parse(text);
}

std::string tag_path(const QualifiedTag& tag) { return "/tags/" + http::path_escape(tag.str()); }

http::Headers tag_headers(std::string_view rule, std::string known_manifest = {}) {
  http::Headers headers{{std::string(registry::kTagsHeader), std::string(rule)}};
  if (!known_manifest.empty()) headers.add(std::string(registry::kKnownManifestHeader), std::move(known_manifest));
  return headers;
}

}  // namespace

net::Task<Cluster::Tag> Cluster::ask_tag(QualifiedTag tag, NodeRequest question) {
  question.key = std::hash<std::string>{}(tag.str());
  question.bytes_max = 4096 + registry::kEnclosedBytesMax;
  KR_CO_TRY(const auto answer, co_await requests_.send(*hosts_.build_indexes, std::move(question)));
  const auto stale = registry::stale_headers(answer.headers);
  if (answer.status == 404) co_return Tag{std::nullopt, stale};
  if (answer.status == 403 && answer.headers.has(http::kRefusedHeader))
    co_return std::unexpected(Error{Code::kDenied, answer.body, Refused::kObject});
  if (answer.status != 200)
    co_return std::unexpected(http::error_from(answer.status, answer.body, fmt::format("tag {}", tag.str())));
  const std::size_t line_end = answer.body.find('\n');
  KR_CO_TRY(auto digest, digest_in(std::string_view(answer.body).substr(0, line_end)));
  std::string manifest = line_end == std::string::npos ? "" : answer.body.substr(line_end + 1);
  if (!manifest.empty() && Digest::of(manifest) != digest) manifest.clear();
  const auto name = DigestName::parse(answer.headers.first(registry::kPushedAsHeader));
  co_return Tag{digest, stale, name ? std::optional(*name) : std::nullopt, std::move(manifest),
                TagTraits::parse(answer.headers.first(registry::kTagTraitsHeader))};
}

net::Task<Cluster::Tag> Cluster::tag(QualifiedTag tag, std::string known_manifest) {
  NodeRequest question{.target = tag_path(tag),
                       .headers = tag_headers(registry::kTagsStrict, std::move(known_manifest)),
                       .kind = NodeRequest::Kind::kHeld};
  co_return co_await ask_tag(std::move(tag), std::move(question));
}

net::Task<Cluster::Tag> Cluster::upstream_tag(QualifiedTag tag) {
  NodeRequest question{.target = tag_path(tag) + "?upstream=true", .kind = NodeRequest::Kind::kHeld};
  KR_CO_TRY(auto seen, co_await ask_tag(tag, std::move(question)));
  if (seen.digest && !seen.traits.is_mirrored)
    co_return fail(Code::kUnavailable, "tag {}: the node did not ask its upstream", tag.str());
  co_return seen;
}

net::Task<Cluster::Tag> Cluster::tag_without_quorum(QualifiedTag tag, std::string known_manifest,
                                                    bool has_fallback) {
  if (has_fallback) KR_CO_CHECK(co_await check_silence(NodeHealth::kStuckAfter));
  NodeRequest question{.target = tag_path(tag),
                       .headers = tag_headers(registry::kTagsWithoutQuorum, std::move(known_manifest)),
                       .kind = NodeRequest::Kind::kHeld,
                       .is_optional = has_fallback,
                       .takes_stale_404 = true};
  co_return co_await ask_tag(std::move(tag), std::move(question));
}

net::Task<Cluster::Tag> Cluster::stale_tag(QualifiedTag tag) {
  const std::string name = tag.str();
  NodeRequest question{.target = tag_path(tag) + "?stale=true", .kind = NodeRequest::Kind::kQuick};
  KR_CO_TRY(auto seen, co_await ask_tag(std::move(tag), std::move(question)));
  if (!seen.stale) co_return fail(Code::kProtocol, "tag {}: the node's response does not report its staleness", name);
  co_return seen;
}

namespace {

/// An endpoint of the registry answered, not a build-index that has none.
bool is_registrys(const http::Headers& headers) { return headers.has("Docker-Distribution-Api-Version"); }

/// The names that a list has under `key`, in order.
Result<registry::Page> page_of(const http::Headers& headers, std::string_view body, const char* key) {
  const nlohmann::json reply = nlohmann::json::parse(body, nullptr, false);
  if (!reply.is_object()) return fail(Code::kProtocol, "the node's list response is not a JSON object");
  registry::Page page;
  page.stale = registry::stale_headers(headers);
  if (const auto names = reply.find(key); names != reply.end() && names->is_array())
    for (const nlohmann::json& name : *names)
      if (name.is_string()) page.names.push_back(name.get<std::string>());
  std::ranges::sort(page.names);
  if (const auto links = reply.find("Links"); links != reply.end() && links->is_object())
    if (const auto next = links->find("next"); next != links->end() && next->is_string())
      page.more = !next->get<std::string>().empty();
  return page;
}

}  // namespace

net::Task<registry::Page> Cluster::tags(Repository repository, std::string after, std::size_t count,
                                        bool without_quorum) {
  std::string target = fmt::format("/repositories/{}/tags?limit={}", http::path_escape(repository.str()),
                                   std::max<std::size_t>(count, 1));
  if (!after.empty()) target += "&offset=" + http::query_escape(after);
  NodeRequest question{.target = std::move(target),
                       .headers = tag_headers(without_quorum ? registry::kTagsWithoutQuorum : registry::kTagsStrict),
                       .bytes_max = 8u << 20,
                       .kind = NodeRequest::Kind::kHeld};
  KR_CO_TRY(const auto answer, co_await requests_.send(*hosts_.build_indexes, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, "tags"));
  KR_CO_TRY(auto page, page_of(answer.headers, answer.body, "result"));
  // Stock's build-index gives all of them, whatever it is asked.
  std::erase_if(page.names, [&](const std::string& name) { return name <= after; });
  if (page.names.empty()) {
    // To a build-index a repository without tags is as one that does not exist; to a registry it is not.
    NodeRequest exists{.target = fmt::format("/v2/{}/tags/list?n=0", repository.str())};
    const auto known = co_await requests_.send(*hosts_.build_indexes, std::move(exists));
    if (known && known->status == 404 && is_registrys(known->headers))
      co_return fail(Code::kNotFound, "repository {} not found", repository.str());
  }
  page.more = count > 0 && (page.more || page.names.size() > count);
  if (page.names.size() > count) page.names.resize(count);
  co_return page;
}

net::Task<Cluster::Referrers> Cluster::referrers(Repository repository, DigestName subject,
                                                 std::optional<DigestName> after) {
  NodeRequest question{.target = fmt::format("/v2/{}/referrers/{}{}", repository.str(), subject.str(),
                                             after ? "?last=" + after->str() : ""),
                       .bytes_max = 8u << 20,
                       .kind = NodeRequest::Kind::kHeld};
  KR_CO_TRY(auto answer, co_await requests_.send(*hosts_.build_indexes, std::move(question)));
  if (answer.status == 404)
    co_return fail(Code::kUnsupported,
                   "the cluster does not support the referrers API yet; use the referrers tag schema");
  if (answer.status != 200)
    co_return std::unexpected(
        http::error_from(answer.status, answer.body, fmt::format("referrers of {}", subject.str())));
  co_return Referrers{.json = std::move(answer.body),
                      .more = answer.headers.has("Link"),
                      .stale = registry::stale_headers(answer.headers)};
}

net::Task<Digest> Cluster::content_of(DigestName name) {
  NodeRequest question{.target = "/digests/" + name.str(), .key = name.key().prefix(), .bytes_max = 4096};
  KR_CO_TRY(const auto answer, co_await requests_.send(*hosts_.build_indexes, std::move(question)));
  if (answer.status == 404) co_return fail(Code::kNotFound, "digest {} not found", name.str());
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, name.str()));
  co_return digest_in(answer.body);
}

net::Task<std::optional<Repository>> Cluster::mirror_of(std::string host, Repository repository) {
  NodeRequest question{.target = fmt::format("/mirrors/{}?ns={}", repository.str(), http::query_escape(host)),
                       .bytes_max = 4096};
  KR_CO_TRY(const auto answer, co_await requests_.send(*hosts_.build_indexes, std::move(question)));
  if (answer.status == 204 || !is_registrys(answer.headers)) co_return std::nullopt;
  if (answer.status == 404)
    co_return fail(Code::kNotFound, "repository {} is not mirrored for this `ns`", repository.str());
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, repository.str()));
  co_return Repository::parse(answer.body);
}

net::Task<hub::Import> Cluster::poll(hub::ImportRequest request) {
  NodeRequest question{.target = hub::poll_target(request),
                       .key = std::hash<std::string>{}(request.name.str()),
                       .kind = NodeRequest::Kind::kHeld};
  KR_CO_TRY(const auto answer, co_await requests_.send(*hosts_.build_indexes, std::move(question)));
  co_return hub::parse_poll(answer.status, answer.body);
}

net::Task<std::string> Cluster::hub_description(QualifiedTag name) {
  NodeRequest question{.target = hub::description_target(name),
                       .key = std::hash<std::string>{}(name.str()),
                       .kind = NodeRequest::Kind::kHeld,
                       .is_optional = true};
  KR_CO_TRY(auto answer, co_await requests_.send(*hosts_.build_indexes, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, name.str()));
  co_return std::move(answer.body);
}

net::Task<hub::Excerpt> Cluster::excerpt(content::Permit permit, Digest digest, http::Range range) {
  KR_CO_TRY(const Repository repository, permit.repository());
  NodeRequest question{.target = hub::excerpt_target(repository, digest, range),
                       .key = std::hash<std::string>{}(digest.hex()),
                       .kind = NodeRequest::Kind::kHeld};
  question.bytes_max += range.length;
  KR_CO_TRY(auto answer, co_await requests_.send(*hosts_.build_indexes, std::move(question)));
  co_return hub::parse_excerpt(answer.status, std::move(answer.body), range);
}

net::Task<std::string> Cluster::registries() {
  NodeRequest question{.target = "/registries"};
  KR_CO_TRY(auto answer, co_await requests_.send(*hosts_.build_indexes, std::move(question)));
  if (answer.status != 200)
    co_return std::unexpected(http::error_from(answer.status, answer.body, "the list of registries"));
  co_return std::move(answer.body);
}

net::Task<registry::Page> Cluster::catalog(std::string after, std::size_t count) {
  NodeRequest question{.target = fmt::format("/v2/_catalog?n={}&last={}", count, http::query_escape(after)),
                       .kind = NodeRequest::Kind::kHeld};
  KR_CO_TRY(const auto answer, co_await requests_.send(*hosts_.build_indexes, std::move(question)));
  if (answer.status == 404 && !is_registrys(answer.headers))
    co_return fail(Code::kUnsupported,
                   "the cluster's build-index does not serve the catalog; request it from the proxy");
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, "catalog"));
  KR_CO_TRY(auto page, page_of(answer.headers, answer.body, "repositories"));
  page.more = answer.headers.has("Link");
  co_return page;
}

net::Task<std::string> Cluster::manifest_type(Repository repository, Digest digest) {
  NodeRequest question{.method = http::Method::kHead,
                       .target = fmt::format("/v2/{}/manifests/{}", repository.str(), digest.str())};
  question.headers.set(std::string(kPullHeader), "1");
  KR_CO_TRY(const auto answer, co_await requests_.send(*hosts_.build_indexes, std::move(question)));
  if (answer.status == 404 && is_registrys(answer.headers))
    co_return fail(Code::kNotFound, "{} has no manifest {}", repository.str(), digest.str());
  const std::string type(answer.headers.first("Content-Type"));
  if (answer.status != 200 || !Manifest::known(type))
    co_return fail(Code::kUnsupported, "the cluster's build-index does not report the media type of {}", digest.str());
  co_return type;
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

namespace {

/// A digest's bytes never change, and a cache gives a deleted blob too: so the node need not ask its leader whether it
/// is still there.
std::string held_blob_path(const std::string& ns, const Digest& digest) {
  return fmt::format("/namespace/{}/blobs/{}?stale=true", http::path_escape(ns), digest.str());
}

}  // namespace

net::Task<std::string> Cluster::blob(std::string ns, Digest digest, std::uint64_t bytes_max) {
  if (hosts_.origins->empty()) co_return fail(Code::kUnavailable, "no origin is configured; set cluster.hosts");
  NodeRequest question{
      .target = held_blob_path(ns, digest), .key = requests_.home, .bytes_max = static_cast<std::size_t>(bytes_max)};
  KR_CO_TRY(auto answer, co_await requests_.send(*hosts_.origins, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, digest.str()));
  if (Digest::of(answer.body) != digest)
    co_return fail(Code::kDigestMismatch, "digest mismatch in blob {} received from a node", digest.str());
  requests_.count_content(answer.body.size());
  co_return std::move(answer.body);
}

net::Task<std::string> Cluster::part(std::string ns, Digest digest, std::uint64_t offset, std::uint64_t bytes,
                                     std::size_t attempt) {
  if (hosts_.origins->empty()) co_return fail(Code::kUnavailable, "no origin is configured; set cluster.hosts");
  NodeRequest question{.target = held_blob_path(ns, digest),
                       .headers = {{"Range", fmt::format("bytes={}-{}", offset, offset + bytes - 1)}},
                       .key = digest.prefix() + attempt,
                       .bytes_max = static_cast<std::size_t>(bytes),
                       .kind = NodeRequest::Kind::kHeld};
  KR_CO_TRY(auto answer, co_await requests_.send(*hosts_.origins, std::move(question)));
  if (answer.status != 206) co_return std::unexpected(http::error_from(answer.status, answer.body, digest.str()));
  if (answer.body.size() != bytes)
    co_return fail(Code::kProtocol, "a node returned {} of {} bytes of {}", answer.body.size(), bytes, digest.str());
  requests_.count_content(answer.body.size());
  co_return std::move(answer.body);
}

}  // namespace kraken::agent
