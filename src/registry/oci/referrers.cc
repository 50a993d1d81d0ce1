#include <iterator>
#include <nlohmann/json.hpp>

#include "http/url.h"
#include "src/base/json.h"
#include "src/registry/oci/endpoint.h"

namespace kraken::registry {

namespace {

/// A page's JSON: 1,000 signatures are one page, since many clients never look for a second.
constexpr std::size_t kPageBytes = 1u << 20;

nlohmann::ordered_json descriptor_of(const Referrer& referrer) {
  nlohmann::ordered_json made;
  made["mediaType"] = referrer.media_type;
  made["digest"] = referrer.name().str();
  made["size"] = referrer.size;
  if (!referrer.artifact_type.empty()) made["artifactType"] = referrer.artifact_type;
  auto annotations = json_or_null<nlohmann::ordered_json>(referrer.annotations);
  if (annotations.is_object() && !annotations.empty()) made["annotations"] = std::move(annotations);
  return made;
}

}  // namespace

net::Task<> Handlers::list_referrers(http::Exchange& exchange, Repository repository, DigestName subject) {
  const std::string type = exchange.request().query("artifactType").value_or("");
  std::optional<DigestName> after;
  if (const auto last = exchange.request().query("last"); last && !last->empty()) {
    http::Answer refusal;
    after = parse_digest(*last, refusal);
    if (!after) co_return co_await send(exchange, std::move(refusal));
  }

  std::string listed;
  std::optional<Staleness> stale;
  bool cut = false;
  for (bool more = true; more && !cut;) {
    auto page = co_await interfaces_.referrers->list(repository, subject, after);
    // Not a list without entries: to who asks for signatures that would say that there are none.
    if (!page && page.error().code == Code::kUnsupported)
      co_return co_await send(exchange, refuse(404, "UNSUPPORTED", page.error().detail));
    if (!page) co_return co_await send(exchange, answer_of(page.error(), kManifestErrors));
    add_staleness(stale, page->stale);
    more = page->more && !page->referrers.empty();
    for (const Referrer& referrer : page->referrers) {
      cut = listed.size() >= kPageBytes;
      if (cut) break;
      after = referrer.name();
      if (!type.empty() && referrer.artifact_type != type) continue;
      listed += (listed.empty() ? "" : ",") + descriptor_of(referrer).dump();
    }
    cut = cut || (more && listed.size() >= kPageBytes);
  }

  auto headers = base_headers();
  if (stale) add_stale_headers(headers, *stale);
  headers.add("Content-Type", std::string(media_type::kOciIndex));
  if (!type.empty()) headers.add("OCI-Filters-Applied", "artifactType");
  if (cut)
    headers.add("Link", link_as_asked(exchange.request(),
                                      fmt::format("</v2/{}/referrers/{}?last={}{}>; rel=\"next\"", repository,
                                                  subject.str(), http::query_escape(after->str()),
                                                  type.empty() ? "" : "&artifactType=" + http::query_escape(type))));
  co_return co_await exchange.reply(
      200, std::move(headers),
      fmt::format(R"({{"schemaVersion":2,"mediaType":"{}","manifests":[{}]}})", media_type::kOciIndex, listed));
}

}  // namespace kraken::registry
