#include "src/registry/blocked.h"

namespace kraken::registry {
namespace {

net::Task<> serve_unless_blocked(http::Exchange& exchange, const http::Handler& handler, const BlockList& blocks,
                                 Aliases& aliases) {
  const http::RequestHead& head = exchange.request();
  std::vector<std::string> names(head.params.begin() + 1, head.params.end());
  // Scan reports and signatures stay visible.
  if (head.path.starts_with("/v2/" + head.params.front() + "/referrers/")) names.clear();
  for (const char* key : {"digest", "mount"}) names.push_back(head.query(key).value_or(""));
  for (const std::string& text : names) {
    const auto name = DigestName::parse(text.contains(':') ? text : "sha256:" + text);
    if (!name) continue;
    Result<Digest> digest = name->key();
    if (name->is_sha512()) digest = co_await aliases.find(*name);
    if (!digest && digest.error().code == Code::kNotFound) continue;
    KR_CO_CHECK(digest);
    KR_CO_CHECK(blocks.check(*digest));
  }
  co_return co_await handler(exchange);
}

}  // namespace

http::Wrapper refusing_blocked(const BlockList& blocks, Aliases& aliases) {
  return [&](http::Handler handler, const http::Route& route) -> http::Handler {
    const http::Need need = route.need;
    if (need.who != http::Need::Who::kRight || need.verb >= http::Verb::kDelete) return handler;
    return [&blocks, &aliases, handler = std::move(handler)](http::Exchange& exchange) {
      return blocks.empty() ? handler(exchange) : serve_unless_blocked(exchange, handler, blocks, aliases);
    };
  };
}

}  // namespace kraken::registry
