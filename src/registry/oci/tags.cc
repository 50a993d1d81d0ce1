#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/rules.h"
#include "http/url.h"
#include "src/base/number.h"
#include "src/base/text.h"
#include "src/registry/oci/handlers.h"

namespace kraken::registry {

namespace {

constexpr std::size_t kPagesMax = 100;  // that one request looks at

struct PageRequest {
  std::string last;
  std::size_t count = kPageMax;
};

Result<PageRequest> parse_page(const http::RequestHead& request) {
  PageRequest page;
  page.last = request.query("last").value_or("");
  if (const auto n = request.query("n"); n) {
    if (n->empty() || leading_digits(*n) != *n) return fail(Code::kInvalidArgument, "invalid n={}: expected a page size from 0 to {}", *n, kPageMax);
    // Digits that overflow are a number too large to matter: clamped like any other.
    page.count = std::min<std::uint64_t>(parse_number<std::uint64_t>(*n).value_or(UINT64_MAX), kPageMax);
  }
  return page;
}

/// RFC 8288, relative, so that it holds behind any load balancer.
std::string next_link(const std::string& path, const PageRequest& page, const std::string& last) {
  return "<" + path + "?n=" + std::to_string(page.count) + "&last=" + http::query_escape(last) + ">; rel=\"next\"";
}

/// The names that one may know, filtered before the page is cut. A page never ends at another, since its link would tell it.
net::Task<Page> catalog_for(const http::RequestHead& request, Tags& tags, PageRequest asked) {
  Page out;
  bool more = asked.count > 0;
  for (std::size_t pages = 0; more && out.names.size() < asked.count; ++pages) {
    if (pages == kPagesMax) co_return fail(Code::kTooLarge, "too many repositories were skipped for lack of permission; continue from a later name with ?last=NAME");
    KR_CO_TRY(auto next, co_await tags.catalog(asked.last, kPageMax));
    add_staleness(out.stale, next.stale);
    more = next.more && !next.names.empty();
    if (more) asked.last = next.names.back();
    for (auto& name : next.names)
      if (request.permits(http::Verb::kList, name)) out.names.push_back(std::move(name));
  }
  out.more = more || out.names.size() > asked.count;
  if (out.names.size() > asked.count) out.names.resize(asked.count);
  co_return out;
}

net::Task<> send_page(http::Exchange& exchange, const nlohmann::ordered_json& body, std::string link, const std::optional<Staleness>& stale) {
  auto headers = base_headers();
  if (stale) add_stale_headers(headers, *stale);
  headers.add("Content-Type", "application/json");
  if (!link.empty()) headers.add("Link", link_as_asked(exchange.request(), std::move(link)));
  return exchange.reply(200, std::move(headers), body.dump() + "\n");
}

}  // namespace

net::Task<> Handlers::list_tags(http::Exchange& exchange, Repository repository) {
  const auto asked = parse_page(exchange.request());
  if (!asked) co_return co_await send(exchange, refuse(400, "PAGINATION_NUMBER_INVALID", asked.error().detail));
  if (interfaces_.replicas != nullptr && exchange.request().query("checksum")) {
    const auto sum = co_await interfaces_.replicas->tags_checksum(repository, asked->last, static_cast<std::uint32_t>(asked->count));
    if (!sum) co_return co_await send(exchange, answer_of(sum.error(), kNameErrors));
    co_return co_await send_page(exchange, {{"name", repository.str()}, {"checksum", sum->str()}}, "", {});
  }
  auto page = co_await interfaces_.tags->list(repository, asked->last, asked->count);
  if (!page) co_return co_await send(exchange, answer_of(page.error(), kNameErrors));
  nlohmann::ordered_json body;
  body["name"] = repository.str();
  body["tags"] = page->names;
  std::string link;
  if (page->more && !page->names.empty())
    link = next_link("/v2/" + repository.str() + "/tags/list", *asked, page->names.back());
  co_return co_await send_page(exchange, body, std::move(link), page->stale);
}

net::Task<> Handlers::catalog(http::Exchange& exchange) {
  const auto asked = parse_page(exchange.request());
  if (!asked) co_return co_await send(exchange, refuse(400, "PAGINATION_NUMBER_INVALID", asked.error().detail));
  auto reading = !exchange.request().permits  ? interfaces_.tags->catalog(asked->last, asked->count)
                                              : catalog_for(exchange.request(), *interfaces_.tags, *asked);
  auto page = co_await std::move(reading);
  if (!page) co_return co_await send(exchange, answer_of(page.error(), kNameErrors));
  nlohmann::ordered_json body;
  body["repositories"] = page->names;
  std::string link;
  if (page->more && !page->names.empty()) link = next_link("/v2/_catalog", *asked, page->names.back());
  co_return co_await send_page(exchange, body, std::move(link), page->stale);
}

}  // namespace kraken::registry
