#include "src/agent/cluster/cluster.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "http/errors.h"
#include "http/url.h"
#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/net/deadline.h"
#include "src/registry/answers.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr std::size_t kAnnounceBytesMax = 1u << 20;
constexpr std::size_t kErrorBytesMax = 64 * 1024;  // of a refusal where few bytes were asked for
constexpr Duration kSoon = 500ms;        // for what a node has at hand; one that is only busy is given longer in the next round
constexpr Duration kSlowFor = 30s;
constexpr Duration kPendingMax = 15min;  // stock's agents poll so long (facts §1.5)

std::string text_of(const net::HostPort& host) { return fmt::format("{}:{}", host.host, host.port); }
MonotonicTime now() { return system_clock().monotonic(); }

}  // namespace

net::Task<Cluster::Answer> Cluster::ask_one(net::HostPort host, Ask ask, Duration limit) {
  http::ClientRequest request;
  request.method = ask.method;
  request.host = host.host;
  request.port = host.port;
  request.target = ask.target;
  request.headers = ask.headers;
  request.body = ask.body;
  request.dial_timeout = std::min<Duration>(limit, 1s);
  request.timeout = limit;
  request.idle_timeout = std::max<Duration>(limit, 3s);  // a fleet that starts together fills the link, and repeating a response adds to that
  KR_CO_TRY(auto response, co_await net::with_deadline(limit, client_.send(std::move(request)), text_of(host)));
  Answer answer{response.status, response.headers, {}};
  KR_CO_TRY(answer.body, co_await response.read_all(ask.bytes_max));
  co_return answer;
}

net::Task<Cluster::Answer> Cluster::ask(Hosts& hosts, Ask ask) {
  const MonotonicTime end = now() + ask.all;
  Error last{Code::kUnavailable, "no node responded"};
  std::optional<Answer> lack;
  // A timeout costs the node a new TLS handshake. Two in one request mean that nodes are busy rather than down, and
  // then all requests that can afford it skip their short first round.
  const bool can_wait = 8 * ask.each <= ask.all;
  int timeouts = 0;
  for (int round = 0; round < ask.rounds && !lack; ++round) {
    KR_CO_TRY(const auto order, co_await hosts.in_order(ask.key));
    for (const net::HostPort& host : order) {
      const int step = std::max(round, can_wait && now() < slow_until_.load() ? 1 : 0);
      const Duration limit = std::min(ask.each * (1 << 2 * step), end - now());
      if (limit <= Duration::zero()) break;
      auto answer = co_await net::with_deadline(end - now(), ask_one(host, ask, limit), text_of(host));
      if (!answer && answer.error().code == Code::kCancelled) co_return std::unexpected(answer.error());
      if (!answer && answer.error().code == Code::kTooLarge) co_return std::unexpected(answer.error());
      if (!answer) {
        hosts.failed(host);
        if (can_wait && answer.error().code == Code::kDeadlineExceeded && ++timeouts >= 2) slow_until_ = now() + kSlowFor;
        last = answer.error().within(text_of(host));
        log::debug("agent.host_failed", "host={} target={} error={}", text_of(host), ask.target, answer.error().to_string());
        continue;
      }
      hosts.worked(host);
      heard_ = now().count();
      const bool doubtful = answer->status == 404 && answer->headers.has("Warning");
      if (ask.take_any) co_return answer;
      if (answer->status < 500 && answer->status != 429 && !doubtful) co_return answer;
      last = http::error_from(answer->status, answer->body, text_of(host));
      if (doubtful && ask.take_lack) lack = *std::move(answer);
    }
  }
  if (lack) co_return *std::move(lack);
  co_return fail(Code::kUnavailable, "{}", last.detail);
}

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
  Ask question{.method = http::Method::kPost,
               .target = "/announce/" + infohash.hex(),
               // Ours: a node then hands out one holder first and leaves the rest to the swarm (src/tracker/routes.h).
               .headers = {{"Content-Type", "application/json"}, {"Kraken-Swarm", "1"}},
               .body = body.dump(),
               .key = digest.prefix(),
               .bytes_max = kAnnounceBytesMax,
               .each = 1s,
               .all = 10s};
  auto answer = co_await ask(*hosts_.trackers, std::move(question));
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
  Ask question{.target = fmt::format("/namespace/{}/blobs/{}/metainfo?hashes={}{}", http::path_escape(ns), digest.str(), query.known, query.waits ? "&wait=true" : ""),
               .key = digest.prefix(),
               .bytes_max = TorrentInfo::kJsonBytesMax,
               .each = query.waits ? 3s : kSoon,
               .all = 15s,
               .rounds = query.waits ? 1 : 3};
  auto asked = co_await ask(*hosts_.trackers, question);
  if (!asked && asked.error().code == Code::kUnavailable && knows_origins() && !query.waits) {
    // The trackers may be all that is unreachable. If a node serves the blob, its origin port has the metainfo too.
    question.target.insert(0, "/internal");
    const auto served = co_await net::with_deadline(2s, part(ns, digest, 0, 1, own_key_));
    if (served) asked = co_await ask(*hosts_.origins, std::move(question));
    if (served && asked && asked->status == 404) asked->status = 202;  // it is still coming from a backend
  }
  KR_CO_TRY(const auto answer, std::move(asked));
  if (answer.status == 202) co_return fail(Code::kPending, "{} is being fetched by the cluster", digest.str());
  if (answer.status == 404) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, fmt::format("metainfo of {}", digest.str())));
  KR_CO_TRY(TorrentInfo info, TorrentInfo::parse(answer.body));
  if (info.metainfo.digest != digest || info.first > query.known)
    co_return fail(Code::kProtocol, "requested metainfo for {}, but the tracker returned metainfo for {}", digest.str(), info.metainfo.digest.str());
  co_return info;
}

net::Task<TorrentInfo> Cluster::describe_when_known(std::string ns, Digest digest, std::uint32_t known_hashes) {
  const MonotonicTime end = now() + kPendingMax;
  Duration pause = 20ms;
  for (;;) {
    auto info = co_await describe(ns, digest, {.known = known_hashes});
    if (info || info.error().code != Code::kPending) co_return info;
    if (now() + pause > end) co_return fail(Code::kUnavailable, "{} is still being fetched by the cluster after 15 minutes", digest.str());
    KR_CO_CHECK(co_await net::sleep_for(pause));
    pause = std::min<Duration>(pause * 13 / 10, 5s);
  }
}

net::Task<void> Cluster::tracker_ready() {
  Ask question{.target = "/readiness", .key = own_key_, .each = 2s, .all = 5s};
  KR_CO_TRY(const auto answer, co_await ask(*hosts_.trackers, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, "tracker"));
  co_return Result<>{};
}

namespace {

constexpr const char* kAgentsPath = "/agents";

http::Headers json_headers() { return {{"Content-Type", "application/json"}}; }

}  // namespace

net::Task<std::string> Cluster::tell(std::string presence, std::size_t key) {
  Ask question{.method = http::Method::kPost, .target = kAgentsPath, .headers = json_headers(), .body = std::move(presence), .key = key, .each = 1s, .all = 3s};
  KR_CO_TRY(auto answer, co_await ask(*hosts_.trackers, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, "reporting this agent to a node"));
  co_return std::move(answer.body);
}

net::Task<std::string> Cluster::post_tracker(std::string path, std::string body, Duration each, Duration all, std::size_t key) {
  Ask question{.method = http::Method::kPost, .target = path, .body = std::move(body), .key = key, .bytes_max = 16 << 20, .each = each, .all = all};
  KR_CO_TRY(auto answer, co_await ask(*hosts_.trackers, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, path));
  co_return std::move(answer.body);
}

net::Task<void> Cluster::tell_all(std::string presence) {
  const MonotonicTime end = now() + 1s;
  KR_CO_TRY(const auto hosts, co_await net::with_deadline(500ms, hosts_.trackers->in_order(0)));
  for (const net::HostPort& host : hosts) {
    const Duration limit = std::min<Duration>(300ms, end - now());
    if (limit <= Duration::zero()) break;
    const Ask question{.method = http::Method::kPost, .target = kAgentsPath, .headers = json_headers(), .body = presence};
    const auto told = co_await net::with_deadline(limit, ask_one(host, question, limit));
    if (!told) log::debug("agent.not_told", "host={} error={}", text_of(host), told.error().to_string());
  }
  co_return Result<>{};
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

net::Task<Cluster::Tag> Cluster::ask_tag(QualifiedTag tag, Ask question) {
  question.key = std::hash<std::string>{}(tag.str());
  question.bytes_max = 4096 + registry::kEnclosedBytesMax;
  KR_CO_TRY(const auto answer, co_await ask(*hosts_.build_indexes, std::move(question)));
  const auto stale = registry::stale_headers(answer.headers);
  if (answer.status == 404) co_return Tag{std::nullopt, stale};
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, fmt::format("tag {}", tag.str())));
  const std::size_t line_end = answer.body.find('\n');
  KR_CO_TRY(auto digest, digest_in(std::string_view(answer.body).substr(0, line_end)));
  std::string manifest = line_end == std::string::npos ? "" : answer.body.substr(line_end + 1);
  if (!manifest.empty() && Digest::of(manifest) != digest) manifest.clear();
  const auto name = DigestName::parse(answer.headers.first(registry::kPushedAsHeader));
  co_return Tag{digest, stale, name ? std::optional(*name) : std::nullopt, std::move(manifest)};
}

net::Task<Cluster::Tag> Cluster::tag(QualifiedTag tag, std::string known_manifest) {
  Ask question{.target = tag_path(tag), .headers = tag_headers(registry::kTagsStrict, std::move(known_manifest)), .each = 2s, .all = 6s, .rounds = 2};
  co_return co_await ask_tag(std::move(tag), std::move(question));
}

net::Task<Cluster::Tag> Cluster::tag_without_quorum(QualifiedTag tag, std::string known_manifest) {
  Ask question{.target = tag_path(tag), .headers = tag_headers(registry::kTagsWithoutQuorum, std::move(known_manifest)),
               .each = 250ms, .all = 900ms, .rounds = 3, .take_lack = true};
  co_return co_await ask_tag(std::move(tag), std::move(question));
}

net::Task<Cluster::Tag> Cluster::stale_tag(QualifiedTag tag, Duration limit) {
  const std::string name = tag.str();
  Ask question{.target = tag_path(tag) + "?stale=true", .each = std::min<Duration>(limit / 3, 2s), .all = limit};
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
    if (const auto next = links->find("next"); next != links->end() && next->is_string()) page.more = !next->get<std::string>().empty();
  return page;
}

}  // namespace

net::Task<registry::Page> Cluster::tags(Repository repository, std::string after, std::size_t count, bool without_quorum) {
  std::string target = fmt::format("/repositories/{}/tags?limit={}", http::path_escape(repository.str()), std::max<std::size_t>(count, 1));
  if (!after.empty()) target += "&offset=" + http::query_escape(after);
  Ask question{.target = std::move(target),
               .headers = tag_headers(without_quorum ? registry::kTagsWithoutQuorum : registry::kTagsStrict),
               .bytes_max = 8u << 20,
               .each = 5s,
               .all = 15s};
  KR_CO_TRY(const auto answer, co_await ask(*hosts_.build_indexes, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, "tags"));
  KR_CO_TRY(auto page, page_of(answer.headers, answer.body, "result"));
  // Stock's build-index gives all of them, whatever it is asked.
  std::erase_if(page.names, [&](const std::string& name) { return name <= after; });
  if (page.names.empty()) {
    // To a build-index a repository without tags is as one that does not exist; to a registry it is not.
    Ask exists{.target = fmt::format("/v2/{}/tags/list?n=0", repository.str()), .each = 2s, .all = 3s};
    const auto known = co_await ask(*hosts_.build_indexes, std::move(exists));
    if (known && known->status == 404 && is_registrys(known->headers)) co_return fail(Code::kNotFound, "repository {} not found", repository.str());
  }
  page.more = count > 0 && (page.more || page.names.size() > count);
  if (page.names.size() > count) page.names.resize(count);
  co_return page;
}

net::Task<Cluster::Referrers> Cluster::referrers(Repository repository, DigestName subject, std::optional<DigestName> after) {
  Ask question{.target = fmt::format("/v2/{}/referrers/{}{}", repository.str(), subject.str(), after ? "?last=" + after->str() : ""),
               .bytes_max = 8u << 20,
               .each = 2s,
               .all = 6s,
               .rounds = 2};
  KR_CO_TRY(auto answer, co_await ask(*hosts_.build_indexes, std::move(question)));
  if (answer.status == 404) co_return fail(Code::kUnsupported, "the cluster does not support the referrers API yet; use the referrers tag schema");
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, fmt::format("referrers of {}", subject.str())));
  co_return Referrers{.json = std::move(answer.body), .more = answer.headers.has("Link"), .stale = registry::stale_headers(answer.headers)};
}

net::Task<Digest> Cluster::content_of(DigestName name) {
  Ask question{.target = "/digests/" + name.str(), .key = name.key().prefix(), .bytes_max = 4096, .each = 1s, .all = 6s, .rounds = 2};
  KR_CO_TRY(const auto answer, co_await ask(*hosts_.build_indexes, std::move(question)));
  if (answer.status == 404) co_return fail(Code::kNotFound, "digest {} not found", name.str());
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, name.str()));
  co_return digest_in(answer.body);
}

net::Task<std::optional<Repository>> Cluster::mirror_of(std::string host, Repository repository) {
  Ask question{.target = fmt::format("/mirrors/{}?ns={}", repository.str(), http::query_escape(host)), .bytes_max = 4096, .each = kSoon, .all = 1s, .rounds = 2};
  KR_CO_TRY(const auto answer, co_await ask(*hosts_.build_indexes, std::move(question)));
  if (answer.status == 204 || !is_registrys(answer.headers)) co_return std::nullopt;
  if (answer.status == 404) co_return fail(Code::kNotFound, "repository {} is not mirrored for this `ns`", repository.str());
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, repository.str()));
  co_return Repository::parse(answer.body);
}

net::Task<hub::ImportState> Cluster::poll(QualifiedTag name, std::string spelling) {
  Ask question{.target = hub::poll_target(name, spelling), .key = std::hash<std::string>{}(name.str()), .each = 4s, .all = 6s};
  KR_CO_TRY(const auto answer, co_await ask(*hosts_.build_indexes, std::move(question)));
  co_return hub::parse_poll(answer.status, answer.body);
}

net::Task<std::string> Cluster::registries() {
  Ask question{.target = "/registries", .each = 2s, .all = 6s};
  KR_CO_TRY(auto answer, co_await ask(*hosts_.build_indexes, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, "the list of registries"));
  co_return std::move(answer.body);
}

net::Task<registry::Page> Cluster::catalog(std::string after, std::size_t count) {
  Ask question{.target = fmt::format("/v2/_catalog?n={}&last={}", count, http::query_escape(after)), .each = 5s, .all = 15s};
  KR_CO_TRY(const auto answer, co_await ask(*hosts_.build_indexes, std::move(question)));
  if (answer.status == 404 && !is_registrys(answer.headers)) co_return fail(Code::kUnsupported, "the nodes run a release that does not serve the catalog to agents; request it from a node");
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, "catalog"));
  KR_CO_TRY(auto page, page_of(answer.headers, answer.body, "repositories"));
  page.more = answer.headers.has("Link");
  co_return page;
}

net::Task<std::string> Cluster::manifest_type(Repository repository, Digest digest) {
  Ask question{.method = http::Method::kHead, .target = fmt::format("/v2/{}/manifests/{}", repository.str(), digest.str()), .each = kSoon, .all = 1s};
  question.headers.set(std::string(registry::kPullHeader), "1");
  KR_CO_TRY(const auto answer, co_await ask(*hosts_.build_indexes, std::move(question)));
  if (answer.status == 404 && is_registrys(answer.headers)) co_return fail(Code::kNotFound, "{} has no manifest {}", repository.str(), digest.str());
  const std::string type(answer.headers.first("Content-Type"));
  if (answer.status != 200 || !Manifest::known(type)) co_return fail(Code::kUnsupported, "the node runs an older release that does not report the media type of {}", digest.str());
  co_return type;
}

net::Task<void> Cluster::answers() {
  Ask question{.target = "/readiness", .each = 250ms, .all = 3s, .rounds = 2, .take_any = true};
  KR_CO_CHECK(co_await ask(*hosts_.build_indexes, std::move(question)));
  co_return Result<>{};
}

net::Task<bool> Cluster::is_down() {
  if (const MonotonicTime found = found_down_; found > heard() && now() < found + 10s) co_return true;
  const MonotonicTime began = now();
  const auto answered = co_await answers();
  if (answered || heard() >= began) co_return false;
  if (answered.error().code == Code::kCancelled) co_return std::unexpected(answered.error());
  found_down_ = now();
  co_return true;
}

net::Task<void> Cluster::build_index_ready() {
  Ask question{.target = "/readiness", .key = own_key_, .each = 2s, .all = 5s};
  KR_CO_TRY(const auto answer, co_await ask(*hosts_.build_indexes, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, "build index"));
  co_return Result<>{};
}

// --- holders

namespace {

/// A digest's bytes never change, and a cache gives a deleted blob too: so the node need not ask its leader whether it is still there.
std::string held_blob_path(const std::string& ns, const Digest& digest) {
  return fmt::format("/namespace/{}/blobs/{}?stale=true", http::path_escape(ns), digest.str());
}

}  // namespace

net::Task<std::string> Cluster::blob(std::string ns, Digest digest, std::uint64_t bytes_max) {
  if (hosts_.origins->empty()) co_return fail(Code::kUnavailable, "no origin is configured; set cluster.hosts");
  Ask question{.target = held_blob_path(ns, digest),
               .key = own_key_,
               .bytes_max = static_cast<std::size_t>(bytes_max),
               .each = kSoon,
               .all = 10s,
               .rounds = 3};
  KR_CO_TRY(auto answer, co_await ask(*hosts_.origins, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, digest.str()));
  if (Digest::of(answer.body) != digest)
    co_return fail(Code::kDigestMismatch, "digest mismatch in blob {} received from a node", digest.str());
  co_return std::move(answer.body);
}

net::Task<std::string> Cluster::part(std::string ns, Digest digest, std::uint64_t offset, std::uint64_t bytes, std::size_t attempt) {
  if (hosts_.origins->empty()) co_return fail(Code::kUnavailable, "no origin is configured; set cluster.hosts");
  Ask question{.target = held_blob_path(ns, digest),
               .headers = {{"Range", fmt::format("bytes={}-{}", offset, offset + bytes - 1)}},
               .key = digest.prefix() + attempt,
               .bytes_max = std::max(static_cast<std::size_t>(bytes), kErrorBytesMax),
               .each = 5s,
               .all = 60s,
               .rounds = 2};
  KR_CO_TRY(auto answer, co_await ask(*hosts_.origins, std::move(question)));
  if (answer.status != 206) co_return std::unexpected(http::error_from(answer.status, answer.body, digest.str()));
  if (answer.body.size() != bytes) co_return fail(Code::kProtocol, "a node returned {} of {} bytes of {}", answer.body.size(), bytes, digest.str());
  co_return std::move(answer.body);
}

}  // namespace kraken::agent
