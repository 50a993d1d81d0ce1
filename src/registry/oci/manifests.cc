#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/request_info.h"
#include "http/url.h"
#include "src/base/json.h"
#include "src/base/text.h"
#include "src/core/manifest_json.h"
#include "src/registry/oci/handlers.h"
#include "src/registry/oci/pull_report.h"
#include "src/registry/oci/pushers.h"

namespace kraken::registry {

namespace {

constexpr std::size_t kTagsPerPutMax = 16;  // written by one log entry

bool has_too_many_values(std::string_view manifest) {
  if (manifest.size() <= kManifestValuesMax) return false;  // each value takes a byte
  const auto scanned = scan_json(manifest, {.values = kManifestValuesMax});
  return !scanned && scanned.error().code == Code::kTooLarge;
}

http::Headers manifest_headers(const Repository& repository, const DigestName& digest, std::uint64_t revision) {
  auto headers = base_headers();
  headers.add("Location", "/v2/" + repository.str() + "/manifests/" + digest.str());
  headers.add("Docker-Content-Digest", digest.str());
  if (revision != 0) headers.add("Kraken-Tag-Revision", std::to_string(revision));
  return headers;
}

/// "application/json; charset=utf-8" -> "application/json".
std::string media_type_of(std::string_view content_type) {
  return std::string(trim_end(content_type.substr(0, content_type.find(';')), " "));
}

http::Answer references_missing(const std::vector<DigestName>& missing, const std::string& why) {
  nlohmann::ordered_json errors = nlohmann::ordered_json::array();
  for (const auto& digest : missing) {
    nlohmann::ordered_json entry;
    entry["code"] = "MANIFEST_BLOB_UNKNOWN";
    entry["message"] = "the manifest references " + digest.str() + ", which is not in the cluster; push it first" + (why.empty() ? why : " (" + why + ")");
    entry["detail"] = {{"digest", digest.str()}};
    errors.push_back(std::move(entry));
  }
  nlohmann::ordered_json body;
  body["errors"] = std::move(errors);
  auto answer = refuse(400, "MANIFEST_BLOB_UNKNOWN", "");
  answer.body = body.dump() + "\n";
  return answer;
}

/// 412; the detail is where the tag stands, empty where it does not exist. By digest there is no tag, and no revision.
http::Answer conflict(const std::optional<TagValue>& winner) {
  nlohmann::json detail = nlohmann::json::object();
  std::string message = "the tag or manifest does not exist";
  if (winner) {
    detail["digest"] = winner->digest.str();
    message = "the manifest " + winner->digest.str() + " exists";
  }
  if (winner && winner->revision != 0) {
    detail["revision"] = winner->revision;
    message = "the tag points to " + winner->digest.str() + ", revision " + std::to_string(winner->revision);
  }
  auto answer = refuse(412, "CONFLICT", "precondition failed: " + message + "; read the current value before retrying", detail);
  if (winner && winner->revision != 0) answer.headers.add("Kraken-Tag-Revision", std::to_string(winner->revision));
  return answer;
}

/// Precedes a response with cached content, which must not make a client skip its push of something that the cluster lacks.
net::Task<> check_cached(ManifestWriter& writer, const http::RequestHead& request, Repository repository, const ManifestContent& content) {
  const ReadPurpose purpose = purpose_of(request);
  if (purpose == ReadPurpose::kPush) co_return fail(Code::kNotFound, "only an upstream has it");
  if (purpose == ReadPurpose::kPull || !content.is_cached) co_return Result<>();
  const auto kept = co_await writer.keep(std::move(repository), content.digest, http::info_of(request));
  if (kept || kept.error().code == Code::kCancelled) co_return kept;
  const Error error = kept.error().within("this client may be checking for a push, so the cluster must store the whole image as its own");
  co_return std::unexpected(request.method == http::Method::kHead ? error.as(Code::kNotFound) : error);
}

}  // namespace

http::Answer manifest_unknown(const std::string& repository, const std::string& reference) {
  const bool by_digest = reference.find(':') != std::string::npos;
  return refuse(404, "MANIFEST_UNKNOWN",
                "manifest unknown: " + repository + " has no " + (by_digest ? "manifest " : "tag ") + reference,
                by_digest ? nlohmann::json{{"Digest", reference}} : nlohmann::json{{"Tag", reference}});
}

net::Task<> Handlers::get_manifest(http::Exchange& exchange, Repository repository, Reference reference) {
  const auto stale = stale_asked(exchange.request());
  if (!stale) co_return co_await send(exchange, refuse(400, "UNSUPPORTED", stale.error().detail));
  KR_CO_TRY(const auto permit, content::Permit::for_request(exchange.request(), repository));
  const content::Store& store = *interfaces_.store;
  const bool is_head = exchange.request().method == http::Method::kHead;
  // HEAD has two answers that need no manifest.
  if (const auto* digest = std::get_if<Digest>(&reference); is_head && digest != nullptr) KR_CO_CHECK(store.check(permit, *digest));
  if (const auto told = replicated(exchange.request()); is_head && told && *told && (*told)->version)
    co_return co_await check_offer(exchange, std::move(repository), std::move(reference), (*told)->version->push);
  const auto* tag = std::get_if<TagName>(&reference);
  auto content = co_await store.manifest(permit, reference, *stale ? content::Consistency::kStale : content::Consistency::kConfigured);
  // A runtime that names another registry wants that one's image, whatever was pushed here.
  if (content && content->tag.hides_upstream && exchange.request().mirror == http::Operation::Mirror::kUpstream)
    content = co_await store.manifest(permit, reference, content::Consistency::kUpstream);
  if (content && (content->is_cached || content->tag.is_mirrored) && interfaces_.manifests != nullptr) {
    const auto checked = co_await check_cached(*interfaces_.manifests, exchange.request(), repository, *content);
    if (!checked) content = std::unexpected(checked.error());
  }
  if (!content) {
    if (content.error().code == Code::kNotFound)
      co_return co_await send(exchange, manifest_unknown(repository.str(), exchange.param(1)));
    // Clients send HEAD before a push, and give up on anything but 200 or 404. What has an upstream is mostly pulled.
    Result<bool> is_absent = false;
    if (is_head && (!store.has_upstream(repository) || purpose_of(exchange.request()) == ReadPurpose::kPush))
      is_absent = co_await store.is_absent_locally(permit, reference);
    if (is_absent.value_or(false)) {
      auto answer = manifest_unknown(repository.str(), exchange.param(1));
      answer.headers.add("Warning", warning_of(kUnconfirmedAbsence));
      co_return co_await send(exchange, std::move(answer));
    }
    co_return co_await send(exchange, answer_of(content.error(), kManifestErrors));
  }
  // Accept is not looked at, as stock: what was pushed is what comes back, whatever a client says it understands.
  const std::string etag = "\"" + content->digest.str() + "\"";
  auto headers = base_headers();
  headers.add("Content-Type", content->media_type);
  headers.add("Docker-Content-Digest", content->pushed_as ? content->pushed_as->str() : name_asked(exchange, content->digest));
  headers.add("Etag", etag);
  if (content->revision != 0) headers.add("Kraken-Tag-Revision", std::to_string(content->revision));
  if (content->stale) add_stale_headers(headers, *content->stale);
  const int status = status_of_read(exchange.request().headers, {content->digest, content->revision});
  // Also what the client has already: it is in use.
  const bool is_pull = !is_head || exchange.request().headers.has(kPullHeader);
  if (interfaces_.pulls != nullptr && (is_pull || content->is_cached) && status != 412) {
    const Pull pull{.repository = repository, .tag = tag == nullptr ? std::nullopt : std::optional(*tag), .digest = content->digest,
                    .media_type = content->media_type, .size = content->body.size(), .request = puller_of(exchange.request())};
    is_pull ? interfaces_.pulls->pulled(pull) : interfaces_.pulls->checked(pull);
  }
  if (status != 200) co_return co_await exchange.reply(status, std::move(headers), "");
  co_return co_await exchange.reply(200, std::move(headers), std::move(content->body));
}

net::Task<> Handlers::put_manifest(http::Exchange& exchange, Repository repository, NamedReference reference) {
  const auto& request = exchange.request();
  auto precondition = parse_precondition(request.headers);
  if (!precondition) co_return co_await send(exchange, refuse(400, "UNSUPPORTED", precondition.error().detail));

  const auto told = replicated(request);
  if (!told) co_return co_await send(exchange, refuse(400, "UNSUPPORTED", told.error().detail));

  ManifestPut put;
  put.repository = repository;
  put.request = http::info_of(request);
  if (*told) put.from = (*told)->from;
  if (*told && (*told)->version) put.pushed_ms = (*told)->version->push.time_ms;
  put.is_load = request.is_load && !*told;
  put.precondition = *precondition;
  put.keep = !http::may(request, http::Verb::kOverwrite, repository.str());
  // Which of two values a tag has, clusters settle between themselves: it may be the other's.
  if (put.keep && *told && (*told)->version)
    co_return co_await send(exchange, refuse(403, "DENIED", "replicating tags to " + repository.str() + " requires the overwrite permission"));
  if (const auto* tag = std::get_if<TagName>(&reference)) {
    const auto parameters = http::parse_query(request.query_string);
    if (std::ranges::any_of(parameters, [](const auto& one) { return one.first == "tag"; }))
      co_return co_await send(exchange, refuse(400, "TAG_INVALID", "the tag parameter is only allowed when pushing a manifest by digest"));
    put.tags.push_back(*tag);
  } else {
    for (const auto& [key, text] : http::parse_query(request.query_string)) {
      if (key != "tag") continue;
      auto name = TagName::parse(text);
      if (!name) co_return co_await send(exchange, refuse(400, "TAG_INVALID", name.error().detail));
      put.tags.push_back(std::move(*name));
    }
    if (put.tags.size() > kTagsPerPutMax)
      co_return co_await send(exchange, refuse(414, "TAG_INVALID", "too many tags in one request (limit 16)"));
  }

  if (interfaces_.writer != nullptr && interfaces_.writer->has_failed()) co_return co_await not_started(exchange, {Code::kDiskFull, ""});
  auto body = co_await exchange.read_all(kManifestBytesMax);
  if (!body && body.error().code == Code::kTooLarge)
    co_return co_await send(exchange, refuse(413, "MANIFEST_INVALID", "the manifest is too large (limit 4194304 bytes)"));
  if (!body) co_return std::unexpected(std::move(body).error());
  // Checked here and not by the parser, so that stored manifests stay readable.
  if (has_too_many_values(*body))
    co_return co_await send(exchange, refuse(413, "MANIFEST_INVALID", fmt::format("the manifest has more than {} JSON values", kManifestValuesMax)));
  put.body = std::move(*body);
  put.digest = Digest::of(put.body);
  KR_CO_CHECK(interfaces_.store->check_push(put.digest));
  DigestName name = put.digest;
  if (const auto* asked = std::get_if<DigestName>(&reference)) {
    if (asked->is_sha512()) {
      name = DigestName::sha512_of(put.body);
      put.pushed_as = name;
    }
    if (*asked != name)
      co_return co_await send(exchange, refuse(400, "DIGEST_INVALID", "digest mismatch: expected " + asked->str() + ", got " + name.str()));
  }
  auto manifest = Manifest::parse(put.body, media_type_of(request.headers.first("Content-Type")));
  if (!manifest) {
    const int status = manifest.error().code == Code::kTooLarge ? 413 : 400;
    co_return co_await send(exchange, refuse(status, "MANIFEST_INVALID", manifest.error().detail));
  }
  put.manifest = std::move(*manifest);

  // The manifest first, then the tag, which may have a later value here.
  const bool is_taken = *told && (*told)->version && put.tags.size() == 1;
  const auto tags = is_taken ? std::exchange(put.tags, {}) : put.tags;
  const Digest digest = put.digest;
  const auto subject = put.manifest.subject;
  if (is_taken) {
    KR_CO_TRY(const bool is_late, co_await interfaces_.replicas->was_deleted_after(repository, tags.front(), (*told)->version->push));
    if (is_late) co_return co_await exchange.reply(200, base_headers(), "");
  }
  const auto outcome = co_await interfaces_.manifests->put(std::move(put));
  if (!outcome) co_return co_await send(exchange, answer_of(outcome.error(), kManifestErrors));
  if (outcome->what == PutOutcome::What::kReferencesMissing)
    co_return co_await send(exchange, references_missing(outcome->missing, outcome->why));
  if (outcome->what == PutOutcome::What::kConflict) co_return co_await send(exchange, conflict(outcome->winner));
  if (is_taken) co_return co_await take_tag(exchange, std::move(repository), tags.front(), digest, **told);
  auto headers = manifest_headers(repository, name, outcome->revision);
  if (!outcome->warning.empty()) headers.add("Warning", warning_of(outcome->warning));
  if (std::holds_alternative<DigestName>(reference)) {
    for (const auto& tag : tags) headers.add("OCI-Tag", tag.str());
  }
  // It promises that the referrers API answers, at every node: clients stop keeping the fallback tag.
  if (subject && interfaces_.referrers != nullptr) headers.add("OCI-Subject", subject->sha512 ? subject->sha512->str() : subject->digest.str());
  co_return co_await exchange.reply(201, std::move(headers), "");
}

net::Task<> Handlers::delete_manifest(http::Exchange& exchange, Repository repository, Reference reference) {
  const auto precondition = parse_precondition(exchange.request().headers);
  if (!precondition) co_return co_await send(exchange, refuse(400, "UNSUPPORTED", precondition.error().detail));
  const auto told = replicated(exchange.request());
  if (!told) co_return co_await send(exchange, refuse(400, "UNSUPPORTED", told.error().detail));
  if (*told) co_return co_await take_delete(exchange, std::move(repository), std::move(reference), **told);
  const auto outcome = co_await interfaces_.manifests->remove(repository, reference, *precondition, http::info_of(exchange.request()));
  if (!outcome) {
    if (outcome.error().code == Code::kNotFound)
      co_return co_await send(exchange, manifest_unknown(repository.str(), exchange.param(1)));
    if (outcome.error().code == Code::kConflict) co_return co_await send(exchange, refuse(405, "DENIED", outcome.error().detail));
    co_return co_await send(exchange, answer_of(outcome.error(), kManifestErrors));
  }
  if (outcome->conflict) co_return co_await send(exchange, conflict(outcome->winner));
  co_return co_await exchange.reply(202, base_headers(), "");
}

}  // namespace kraken::registry
