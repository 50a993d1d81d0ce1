#include "src/node/peers/relay.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <vector>

#include "http/forwarded.h"
#include "http/request_info.h"
#include "http/url.h"
#include "src/base/assert.h"

namespace kraken::peers {
namespace {

/// What belongs to one connection, or is made anew on each (RFC 9110 §7.6.1).
bool of_the_connection(std::string_view name) {
  static constexpr std::array<std::string_view, 10> kNames = {
      "connection", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade", "host",
      "content-length", "expect"};
  return std::ranges::any_of(kNames, [&](std::string_view own) { return http::equal_ignoring_case(own, name); });
}

http::Headers carried(const http::Headers& from) {
  http::Headers to;
  for (const http::Header& line : from.all()) {
    if (!of_the_connection(line.name)) to.add(line.name, line.value);
  }
  return to;
}

constexpr std::string_view kVia = "/via/";

net::Task<void> send_on(http::Exchange& exchange, http::Client& client, ring::Address address, std::string target, const char* header) {
  const http::RequestHead& head = exchange.request();
  http::ClientRequest request;
  request.method = head.method;
  request.host = std::move(address.host);
  request.port = address.port;
  request.target = std::move(target);
  request.headers = carried(head.headers);
  request.headers.remove("Authorization");  // decided here: passwords and tokens go no further
  request.headers.remove("Origin");         // it belongs with the client's Host
  request.headers.set(header, "1");
  request.headers.set(http::kUserHeader, std::string(http::user_of(head)));
  request.timeout = std::chrono::minutes(15);  // a commit of a large blob places it first
  if (head.has_body()) {
    request.body = http::BodySource{.read = [&exchange](std::span<char> into) { return exchange.read(into); },
                                    .length = head.content_length};
  }
  KR_CO_TRY(http::ClientResponse response, co_await client.send(std::move(request)));
  http::Headers headers = carried(response.headers);
  if (headers.has(http::kUploadUrlHeader)) headers.set(http::kUploadUrlHeader, http::client_url(head, headers.first("Location")));
  KR_CO_CHECK(co_await exchange.start(response.status, std::move(headers), response.content_length));
  if (head.method != http::Method::kHead) {
    std::vector<char> buffer(64 * 1024);
    for (;;) {
      KR_CO_TRY(const std::size_t got, co_await response.read(buffer));
      if (got == 0) break;
      KR_CO_CHECK(co_await exchange.write({buffer.data(), got}));
    }
  }
  auto finished = co_await exchange.finish();
  co_return finished;
}

}  // namespace

bool was_forwarded(const http::RequestHead& head) { return head.headers.has(kForwardedHeader); }

net::Task<void> forward(http::Exchange& exchange, http::Client& client, ring::Address address) {
  const http::RequestHead& head = exchange.request();
  KR_ASSERT(!was_forwarded(head));
  if (address.by_way && head.headers.has(kByWayHeader)) co_return fail(Code::kUnavailable, "the target node is unreachable, both directly and through this node");
  // A third node finds out by itself whose it is, as if a client had asked it.
  const char* const header = address.by_way ? kByWayHeader : kForwardedHeader;
  auto sent = co_await send_on(exchange, client, std::move(address), head.target, header);
  co_return sent;
}

std::string passed_on(const std::string& label, const std::string& target) { return std::string(kVia) + http::path_escape(label) + target; }

void add_passing_on(http::Router& router, const http::Route& route, http::Client& client, ring::Addresses addresses) {
  const auto pass = [&client, addresses = std::move(addresses)](http::Exchange& exchange) -> net::Task<void> {
    static constexpr auto kPass = [](http::Client* by, const ring::Addresses* known, http::Exchange* at) -> net::Task<void> {
      const std::string& target = at->request().target;
      const std::size_t rest = target.find('/', kVia.size());
      const auto address = (*known)(at->param(0));
      if (!address || rest == std::string::npos || was_forwarded(at->request())) co_return fail(Code::kNotFound, "cannot forward the request to node {}", at->param(0));
      auto sent = co_await send_on(*at, *by, *address, target.substr(rest), kForwardedHeader);
      co_return sent;
    };
    return kPass(&client, &addresses, &exchange);
  };
  router.add(route, pass);
}

}  // namespace kraken::peers
