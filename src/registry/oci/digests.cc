// Content that clients name by its SHA-512.

#include <algorithm>

#include "src/registry/oci/endpoint.h"

namespace kraken::registry {

std::string name_asked(const http::Exchange& exchange, const Digest& digest) {
  const auto name = sha512_in(exchange);
  return name ? name->str() : digest.str();
}

std::optional<DigestName> sha512_in(const http::Exchange& exchange) {
  const std::string& text = exchange.param(1);
  if (!text.starts_with("sha512:")) return std::nullopt;
  auto name = DigestName::parse(text);
  return name ? std::optional(*std::move(name)) : std::nullopt;
}

net::Task<Digest> Handlers::content_of(DigestName name) {
  if (const auto digest = name.sha256()) co_return *digest;
  if (interfaces_.aliases == nullptr) co_return fail(Code::kNotFound, "digest {} not found", name);
  co_return co_await interfaces_.aliases->find(std::move(name));
}

net::Task<> Handlers::get_digest(http::Exchange& exchange, api::ByDigest query) {
  http::Answer refusal;
  const auto name = parse_digest(query.digest, refusal);
  if (!name) co_return co_await send(exchange, std::move(refusal));
  auto content = co_await content_of(*name);
  if (const auto& permits = exchange.request().permits;
      permits && !permits(http::Verb::kPull, http::kEveryRepository)) {
    std::vector<Repository> members;
    if (content) {
      KR_CO_TRY(members, co_await interfaces_.writer->members(*content));
    }
    const bool may_pull =
        std::ranges::any_of(members, [&](const Repository& one) { return permits(http::Verb::kPull, one.str()); });
    // The same error whether the digest is hidden or absent.
    if (content ? !may_pull : content.error().code == Code::kNotFound)
      content = fail(Code::kNotFound, "digest {} not found", *name);
  }
  if (!content) co_return co_await send(exchange, answer_of(content.error(), kBlobErrors));
  auto headers = base_headers();
  headers.add("Content-Type", "text/plain; charset=utf-8");
  co_return co_await exchange.reply(200, std::move(headers), content->str());
}

}  // namespace kraken::registry
