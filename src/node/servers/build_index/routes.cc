#include "src/node/servers/build_index/routes.h"

#include <algorithm>

#include "http/errors.h"
#include "http/exchange.h"
#include "http/request_info.h"
#include "http/router.h"
#include "http/url.h"
#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/base/json.h"
#include "src/base/text.h"
#include "src/node/catalog/replicated.h"
#include "src/node/servers/build_index/listing.h"
#include "src/registry/oci/answers.h"
#include "src/registry/oci/pull_report.h"

namespace kraken::build_index {

namespace {

using catalog::Written;
using content::Consistency;
using registry::Precondition;
using registry::PutOutcome;
using registry::TagValue;

constexpr const char* kRevisionHeader = "Kraken-Tag-Revision";
constexpr std::size_t kBodyBytesMax = 1u << 20;
constexpr std::size_t kUnpagedMax = 100'000;  // names; stock has no bound, and no link to go on by

http::Headers text_headers() { return {{"Content-Type", "text/plain; charset=utf-8"}}; }

/// The tag and, where the route has one, the digest of a path; the error is stock's text.
Result<QualifiedTag> tag_of(const http::Exchange& exchange) {
  auto tag = QualifiedTag::parse(exchange.param(0));
  if (!tag) return fail(Code::kInvalidArgument, "parse tag: {}", tag.error().detail);
  return tag;
}
Result<Digest> digest_of(const http::Exchange& exchange) {
  const auto digest = Digest::parse(exchange.param(1));
  if (!digest) return fail(Code::kInvalidArgument, "parse digest: {}", digest.error().detail);
  return *digest;
}

catalog::ManifestPush tag_push(http::Exchange& exchange, QualifiedTag tag, Digest digest, Precondition precondition) {
  return {.repository = std::move(tag.repository),
          .manifest = digest,
          .is_unread = true,
          .tags = {std::move(tag.tag)},
          .precondition = std::move(precondition),
          .request = {.actor = http::actor_of(exchange.request())}};
}

net::Task<> reply_listing(http::Exchange& exchange, const ListRequest& asked, const registry::Page& page) {
  const std::string next = page.more && !page.names.empty() ? page.names.back() : "";
  auto headers = text_headers();
  if (page.stale) registry::add_stale_headers(headers, *page.stale);
  return exchange.reply(200, std::move(headers), listing_json(exchange.request(), asked, page.names, next));
}

class Handlers {
 public:
  explicit Handlers(Deps deps) : deps_(std::move(deps)) {}

  net::Task<> get_tag(http::Exchange& exchange, api::TagQuery query);
  net::Task<> put_tag(http::Exchange& exchange);
  net::Task<> take_tag(http::Exchange& exchange, QualifiedTag tag, Digest digest, registry::Replicated told);
  net::Task<> delete_tag(http::Exchange& exchange);
  net::Task<> list_repository(http::Exchange& exchange);
  net::Task<> list_prefix(http::Exchange& exchange) { return list(exchange, exchange.param(0)); }
  net::Task<> list_all(http::Exchange& exchange) { return list(exchange, ""); }
  net::Task<> replicate(http::Exchange& exchange);
  net::Task<> origin(http::Exchange& exchange) { return api::reply_text(exchange, deps_.origin_address); }
  net::Task<> duplicate_replicate(http::Exchange& exchange);
  net::Task<> duplicate_put(http::Exchange& exchange);

 private:
  std::optional<std::string> manifest_to_enclose(std::string_view known, const content::Checked& manifest) const;
  net::Task<> list(http::Exchange& exchange, std::string prefix);
  net::Task<> answer_put(http::Exchange& exchange, const Precondition& precondition, Result<Written> outcome);
  net::Task<> answer_conflict(http::Exchange& exchange, const Precondition& precondition,
                              const std::optional<TagValue>& winner);

  const Deps deps_;
};

/// Returns the consistency that a request chooses by `?stale=` and by its Kraken-Tags header.
Result<Consistency> consistency_of(bool stale, std::string_view rule) {
  if (stale) return Consistency::kStale;
  if (rule.empty()) return Consistency::kConfigured;
  if (rule == registry::kTagsStrict) return Consistency::kStrict;
  if (rule == registry::kTagsWithoutQuorum) return Consistency::kWithoutQuorum;
  return fail(Code::kInvalidArgument, "invalid {} '{}': expected {} or {}", api::kTagsHeader, rule, registry::kTagsStrict, registry::kTagsWithoutQuorum);
}

Result<Consistency> consistency_of(const http::RequestHead& request) {
  KR_TRY(const bool stale, registry::stale_asked(request));
  return consistency_of(stale, request.headers.first(api::kTagsHeader));
}

std::optional<std::string> Handlers::manifest_to_enclose(std::string_view known, const content::Checked& manifest) const {
  if (known.empty() || known == manifest.digest.str() || !deps_.manifest_at_hand) return std::nullopt;
  return deps_.manifest_at_hand(manifest);
}

net::Task<> Handlers::get_tag(http::Exchange& exchange, api::TagQuery query) {
  const QualifiedTag& tag = query.tag.value;
  KR_CO_TRY(auto consistency, consistency_of(query.stale.is_set, query.rule));
  if (query.upstream.is_set) consistency = Consistency::kUpstream;
  const auto found = co_await deps_.catalog->tag(tag, consistency);
  if (!found) co_return std::unexpected(found.error());
  http::Headers headers;
  if (found->value || found->stale) headers = text_headers();
  if (found->stale) registry::add_stale_headers(headers, *found->stale);
  if (const std::string cluster = deps_.catalog->cluster_id(); !cluster.empty())
    headers.add(std::string(kClusterHeader), cluster);
  if (!found->value) co_return co_await exchange.reply(404, std::move(headers), "");
  KR_CO_TRY(auto permit, content::Permit::for_request(exchange.request(), tag.repository));
  KR_CO_TRY(const content::Checked checked, deps_.store->check(std::move(permit), found->value->digest));
  // Another cluster only looks whether it has the same.
  const bool is_pull = exchange.request().method == http::Method::kGet && exchange.request().headers.first(kClusterHeader).empty();
  if (deps_.pulls != nullptr && is_pull)
    deps_.pulls->pulled({.repository = tag.repository, .tag = tag.tag, .digest = checked.digest, .request = registry::puller_of(exchange.request())});
  headers.add(kRevisionHeader, std::to_string(found->value->revision));
  if (found->value->pushed_as) headers.add(std::string(api::kPushedAsHeader), found->value->pushed_as->str());
  if (std::string traits = found->value->traits.str(); !traits.empty()) headers.add(std::string(api::kTagTraitsHeader), std::move(traits));
  std::string body = found->value->digest.str();
  if (const auto manifest = manifest_to_enclose(query.known_manifest, checked)) {
    headers.add("Vary", std::string(api::kKnownManifestHeader));  // no cache may give this to a stock agent
    body += "\n" + *manifest;
  }
  co_return co_await exchange.reply(200, std::move(headers), std::move(body));
}

net::Task<> Handlers::answer_conflict(http::Exchange& exchange, const Precondition& precondition,
                                      const std::optional<TagValue>& winner) {
  auto headers = text_headers();
  if (winner) headers.add(kRevisionHeader, std::to_string(winner->revision));
  return exchange.reply(precondition.if_none_match.empty() ? 412 : 409, std::move(headers), winner ? winner->digest.str() : "");
}

net::Task<> Handlers::answer_put(http::Exchange& exchange, const Precondition& precondition,
                                 Result<Written> outcome) {
  if (!outcome) {
    // Stock answers 500 to what is wrong with the manifest or missing, and says where it stood. Whoever replicates a tag here then tries again
    // every half a minute, for ever (uber/kraken lib/persistedretry/manager.go exec, pollRetries); a stock proxy tells its client that the push
    // has failed, whatever the code (lib/dockerregistry/transfer/rw_transferer.go PutTag).
    if (outcome.error().code == Code::kInvalidArgument)
      return api::reply_text(exchange, "resolve dependencies: download manifest: " + outcome.error().detail, 500);
    if (outcome.error().code == Code::kNotFound)
      return api::reply_text(exchange, "resolve dependencies: download manifest: blob not found: " + outcome.error().detail, 500);
    return api::failure(outcome.error());
  }
  switch (outcome->what) {
    case PutOutcome::What::kReferencesMissing:
      return api::reply_text(exchange, "cannot upload tag, missing dependency " +
                        (outcome->missing.empty() ? std::string() : outcome->missing.front().str()) +
                        (outcome->why.empty() ? std::string() : ": " + outcome->why), 500);
    case PutOutcome::What::kConflict:
      return answer_conflict(exchange, precondition, outcome->winner);
    case PutOutcome::What::kStored:
      break;
  }
  http::Headers headers;
  if (outcome->revision != 0) headers.add(kRevisionHeader, std::to_string(outcome->revision));
  if (!outcome->warning.empty()) headers.add("Warning", registry::warning_of(outcome->warning));
  return exchange.reply(200, std::move(headers), "");
}

net::Task<> Handlers::put_tag(http::Exchange& exchange) {
  KR_CO_TRY(auto tag, tag_of(exchange));
  KR_CO_TRY(const auto digest, digest_of(exchange));
  KR_CO_CHECK(deps_.store->check_push(digest));
  if (const auto replicate = exchange.request().query("replicate");
      replicate && *replicate != "true" && *replicate != "false" && !replicate->empty())
    co_return co_await api::reply_text(exchange, "parse query arg `replicate`: '" + *replicate + "': expected true or false", 400);
  KR_CO_TRY(const auto told, registry::parse_replicated(exchange.request()));
  if (told && told->version)
    co_return co_await take_tag(exchange, std::move(tag), digest, *told);
  KR_CO_TRY(const auto precondition, registry::parse_precondition(exchange.request().headers));
  auto outcome = co_await deps_.catalog->put(tag_push(exchange, std::move(tag), digest, precondition));
  co_return co_await answer_put(exchange, precondition, std::move(outcome));
}

/// Of another cluster of ours that speaks stock's protocol. It reads the tag back, and so hears of a later value.
net::Task<> Handlers::take_tag(http::Exchange& exchange, QualifiedTag tag, Digest digest, registry::Replicated told) {
  auto outcome = co_await deps_.catalog->put({.repository = tag.repository, .manifest = digest, .is_unread = true, .from = told.from});
  if (outcome && outcome->what == PutOutcome::What::kStored) {
    catalog::ReplicatedTag replicated{std::move(tag.repository), std::move(tag.tag), digest, *std::move(told.version), std::move(told.from)};
    const auto taken = co_await catalog::take_tag(*deps_.catalog, std::move(replicated));
    if (!taken) outcome = std::unexpected(taken.error());
  }
  const Precondition none;
  co_return co_await answer_put(exchange, none, std::move(outcome));
}

net::Task<> Handlers::delete_tag(http::Exchange& exchange) {
  KR_CO_TRY(auto tag, tag_of(exchange));
  KR_CO_TRY(const auto precondition, registry::parse_precondition(exchange.request().headers));
  KR_CO_TRY(const auto outcome, co_await deps_.catalog->remove(std::move(tag.repository), std::move(tag.tag), precondition, {.actor = http::actor_of(exchange.request())}));
  if (outcome.conflict) co_return co_await answer_conflict(exchange, precondition, outcome.winner);
  co_return co_await exchange.reply(202);
}

net::Task<> Handlers::list_repository(http::Exchange& exchange) {
  KR_CO_TRY(auto repository, Repository::parse(exchange.param(0)));
  KR_CO_TRY(const auto asked, parse_list_request(exchange.request()));
  KR_CO_TRY(const auto consistency, consistency_of(exchange.request()));
  const std::size_t offset_from = asked.offset.rfind(':') + 1;  // 0 without one
  const std::size_t count = asked.paged ? asked.limit : kUnpagedMax;
  registry::Page page;
  std::string after = asked.offset.substr(offset_from);
  do {
    KR_CO_TRY(auto more,
              co_await deps_.catalog->tags(repository, after, std::min(count - page.names.size(), registry::kPageMax), consistency));
    registry::add_staleness(page.stale, more.stale);
    page.more = more.more && !more.names.empty();
    if (!more.names.empty()) after = more.names.back();
    std::ranges::move(more.names, std::back_inserter(page.names));
  } while (page.more && page.names.size() < count);
  co_return co_await reply_listing(exchange, asked, page);
}

net::Task<> Handlers::list(http::Exchange& exchange, std::string prefix_text) {
  KR_CO_TRY(auto prefix, parse_prefix(prefix_text));
  KR_CO_TRY(const auto asked, parse_list_request(exchange.request()));
  KR_CO_TRY(const auto consistency, consistency_of(exchange.request()));
  KR_CO_TRY(const auto page, co_await list_tags(*deps_.catalog, std::move(prefix), asked.offset, asked.paged ? asked.limit : kUnpagedMax, consistency));
  co_return co_await reply_listing(exchange, asked, page);
}

net::Task<> Handlers::replicate(http::Exchange& exchange) {
  KR_CO_TRY(auto tag, tag_of(exchange));
  KR_CO_TRY(const auto found, co_await deps_.catalog->tag(tag, Consistency::kStrict));
  if (!found.value) co_return co_await exchange.reply(404);
  if (deps_.replicate) {
    KR_CO_CHECK(co_await deps_.replicate(std::move(tag)));
  }
  co_return co_await exchange.reply(200);
}

/// What a stock neighbour sends after a put of its own. The delay staggers stock's write-backs; here one task does it.
Result<> check_duplicate(const std::string& body) {
  if (!trim_start(body, " \t\r\n").starts_with('{') || !scan_json(body, {}))
    return fail(Code::kInvalidArgument, "decode body: not a JSON object");
  return {};
}

net::Task<> Handlers::duplicate_replicate(http::Exchange& exchange) {
  KR_CO_TRY(auto tag, tag_of(exchange));
  KR_CO_CHECK(digest_of(exchange));
  KR_CO_TRY(const auto body, co_await exchange.read_all(kBodyBytesMax));
  KR_CO_CHECK(check_duplicate(body));
  // The put itself, which comes to this cluster too, has made the tasks; where the tag is there already, they are made again.
  if (deps_.replicate) {
    const auto added = co_await deps_.replicate(std::move(tag));
    if (!added && added.error().code != Code::kNotFound) co_return std::unexpected(added.error());
  }
  co_return co_await exchange.reply(200);
}

net::Task<> Handlers::duplicate_put(http::Exchange& exchange) {
  KR_CO_TRY(auto tag, tag_of(exchange));
  KR_CO_TRY(const auto digest, digest_of(exchange));
  KR_CO_TRY(const auto body, co_await exchange.read_all(kBodyBytesMax));
  KR_CO_CHECK(check_duplicate(body));
  KR_CO_TRY(const auto stands, co_await deps_.catalog->tag(tag, Consistency::kStrict));
  if (stands.value && stands.value->digest == digest) co_return co_await exchange.reply(200);
  const Precondition none;
  auto outcome = co_await deps_.catalog->put(tag_push(exchange, std::move(tag), digest, none));
  // A neighbour sends its duplicate again after 429, 502, 503 and 504, and not after the 500 that says the same to whoever puts a tag
  // (uber/kraken build-index/tagclient/client.go DuplicatePut, utils/httputil/httputil.go retryableCodes).
  if (outcome && outcome->what == PutOutcome::What::kReferencesMissing)
    outcome = fail(Code::kUnavailable, "missing dependency {}", outcome->missing.empty() ? "" : outcome->missing.front().str());
  if (!outcome && outcome.error().code == Code::kNotFound) outcome.error().code = Code::kUnavailable;
  co_return co_await answer_put(exchange, none, std::move(outcome));
}

}  // namespace

void add_routes(http::Router& router, Deps deps) {
  const api::Binder serve(router, std::make_shared<Handlers>(std::move(deps)));
  serve(api::kBuildIndex.get_tag, &Handlers::get_tag);
  serve(api::kBuildIndex.delete_tag, &Handlers::delete_tag);
  serve(api::kBuildIndex.put_tag, &Handlers::put_tag);
  serve(api::kBuildIndex.list_repository, &Handlers::list_repository);
  serve(api::kBuildIndex.list_all, &Handlers::list_all);
  serve(api::kBuildIndex.list_prefix, &Handlers::list_prefix);
  serve(api::kBuildIndex.replicate, &Handlers::replicate);
  serve(api::kBuildIndex.origin, &Handlers::origin);
  serve(api::kBuildIndex.duplicate_replicate, &Handlers::duplicate_replicate);
  serve(api::kBuildIndex.duplicate_put, &Handlers::duplicate_put);
}

}  // namespace kraken::build_index
