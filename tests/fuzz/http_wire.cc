// Sends the input to a real server as requests, and to a real client as a response, both on loopback.

#include <array>

#include "http/client.h"
#include "http/server.h"
#include "src/net/dial.h"
#include "src/net/file_pool.h"
#include "src/net/io.h"
#include "src/net/listen.h"
#include "src/net/loop.h"
#include "src/net/parallel.h"
#include "tests/fuzz/target.h"

using namespace kraken;
using namespace kraken::fuzz;

namespace {

constexpr const char* kHost = "127.0.0.1";
constexpr std::size_t kBodyBytesMax = 2048;

net::Task<void> echo(http::Exchange& exchange) {
  KR_CO_TRY(std::string body, co_await exchange.read_all(kBodyBytesMax));
  require(body.size() <= kBodyBytesMax && body.size() == exchange.request().content_length.value_or(body.size()));
  co_return co_await exchange.reply(200, {{"Name", exchange.param(0)}}, std::move(body));
}

http::Router routes() {
  http::Router router;
  for (const auto method : {http::Method::kGet, http::Method::kHead, http::Method::kPut})
    router.add(method, "/v2/<name...>/blobs/<digest>", echo);
  return router;
}

struct Endpoints {
  Endpoints() { require(server.listen(kHost, 0).has_value()); }

  net::Loops loops{1};
  net::FilePool pool{1, 16};
  http::Server server{loops, pool, routes(), {.header_bytes = 1024}, nullptr, "fuzz"};
  http::Client client{pool, {.idle_per_host_max = 0}};
  net::Acceptor acceptor = net::listen(kHost, 0).value();
};

/// Sends `text` in two writes, then reads until the other side closes.
net::Task<void> converse(net::Socket socket, std::string_view text) {
  KR_CO_CHECK(co_await net::write_all(socket, text.substr(0, text.size() / 2)));
  KR_CO_CHECK(co_await net::yield());
  KR_CO_CHECK(co_await net::write_all(socket, text.substr(text.size() / 2)));
  boost::system::error_code ec;
  socket.shutdown(net::Socket::shutdown_send, ec);
  for (std::array<char, 4096> buffer{};;) KR_CO_CHECK(co_await net::read_some(socket, buffer));
}

net::Task<void> play_client(Endpoints& endpoints, std::string_view text) {
  auto socket = co_await net::dial(kHost, endpoints.server.port(), std::chrono::seconds(10));
  co_return co_await converse(std::move(socket).value(), text);
}

net::Task<void> play_server(Endpoints& endpoints, std::string_view text) {
  auto socket = co_await endpoints.acceptor.accept(endpoints.loops.at(0).executor());
  co_return co_await converse(std::move(socket).value(), text);
}

net::Task<void> request(Endpoints& endpoints, bool expects_continue) {
  http::ClientRequest request{.method = http::Method::kPost,
                              .host = kHost,
                              .port = endpoints.acceptor.port(),
                              .target = "/",
                              .headers = {},
                              .body = std::string("body"),
                              .expects_continue = expects_continue};
  KR_CO_TRY(auto response, co_await endpoints.client.send(std::move(request)));
  KR_CO_TRY(const std::string body, co_await response.read_all(kBodyBytesMax));
  require(body.size() <= kBodyBytesMax);
  co_return Result<>{};
}

net::Task<void> run(Endpoints& endpoints, std::string_view text) {
  if (!text.starts_with("HT")) co_return co_await play_client(endpoints, text);
  std::vector<net::Task<void>> both;
  both.push_back(play_server(endpoints, text));
  both.push_back(request(endpoints, text.size() % 2 == 0));
  ignore(co_await net::parallel(std::move(both), 2));
  co_return Result<>{};
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = text_of(data, size);
  static auto* const endpoints = new Endpoints;  // never destroyed: its threads use other statics
  ignore(net::block_on(endpoints->loops.at(0).executor(), run(*endpoints, text)));
  return 0;
}
