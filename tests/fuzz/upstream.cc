// The input is what an upstream registry and a model hub on loopback reply. Its first line is the first page of every
// list, and the rest is the second page, a token, a manifest or a description. It never chooses an address.

#include <algorithm>
#include <functional>
#include <mutex>

#include "http/server.h"
#include "src/core/names.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "storage/backend/huggingface/hub_client.h"
#include "storage/backend/registry/registry.h"
#include "tests/fuzz/target.h"

using namespace kraken;
using namespace kraken::fuzz;

namespace {

constexpr const char* kHost = "127.0.0.1";

class Upstream {
 public:
  Upstream() { require(server_.listen(kHost, 0).has_value()); }
  ~Upstream() {
    server_.stop(std::chrono::milliseconds(10));
    loops_.stop();
  }

  void reply_with(std::string_view text) {
    const std::scoped_lock lock(mutex_);
    first_ = text.substr(0, text.find('\n'));
    rest_ = text.substr(std::min(first_.size() + 1, text.size()));
  }
  backend::Registry registry() { return {client_, pool_, {.address = address(), .tls = nullptr}}; }
  backend::HubClient hub() {
    return {
        client_, pool_, {.address = address(), .tls = nullptr, .elsewhere = {}, .token_file = "", .strip_prefix = ""}};
  }
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }

 private:
  http::Url address() { return {.scheme = "http", .host = kHost, .port = server_.port(), .target = "/"}; }

  net::Task<> send_page(http::Exchange& exchange) {
    const std::scoped_lock lock(mutex_);
    if (exchange.request().query_string.contains("page=2")) return exchange.reply(200, {}, rest_);
    http::Headers headers;
    if (!rest_.empty()) headers.add("Link", R"(</?page=2>; rel="next")");
    return exchange.reply(200, std::move(headers), first_);
  }
  net::Task<> send_rest(http::Exchange& exchange) {
    const std::scoped_lock lock(mutex_);
    return exchange.reply(200, {}, rest_.empty() ? first_ : rest_);
  }
  net::Task<> send_challenge(http::Exchange& exchange) {
    const std::string challenge = fmt::format(R"(Bearer realm="http://{}:{}/token")", kHost, server_.port());
    return exchange.reply(401, {{"WWW-Authenticate", challenge}}, "");
  }

  http::Router routes() {
    http::Router router;
    for (const char* path : {"/v2/app/tags/list", "/v2/app/referrers/<digest>", "/api/models/model/tree/<commit>"})
      router.add(http::Method::kGet, path, [this](http::Exchange& exchange) { return send_page(exchange); });
    for (const char* path : {"/token", "/v2/app/manifests/<tag>", "/api/models/model/revision/<name>"})
      router.add(http::Method::kGet, path, [this](http::Exchange& exchange) { return send_rest(exchange); });
    router.add(http::Method::kHead, "/v2/app/manifests/<tag>",
               [this](http::Exchange& exchange) { return send_rest(exchange); });
    router.add(http::Method::kGet, "/v2/private/tags/list",
               [this](http::Exchange& exchange) { return send_challenge(exchange); });
    return router;
  }

  std::mutex mutex_;  // guards the next two
  std::string first_, rest_;
  net::Loops loops_{1};
  net::FilePool pool_{1, 16};
  http::Client client_{pool_};
  http::Server server_{loops_, pool_, routes(), http::Limits{}, nullptr, "fuzz"};
};

void check_registry(Upstream& upstream) {
  auto registry = upstream.registry();
  for (const std::string prefix : {"app/tags/", "app/referrers/sha256:0/"}) {
    const auto names = upstream.run(registry.names(prefix, "", 10'000));
    if (!names) continue;
    require(std::ranges::adjacent_find(*names, std::greater_equal<>()) == names->end());
    for (const std::string& name : *names) require(TagName::parse(name).has_value());
  }
  if (const auto digest = upstream.run(registry.read_small("app/manifests/v1", 100)))
    require(Digest::parse(*digest).has_value());
  require(!upstream.run(registry.names("private/tags/", "", 10'000)));
}

void check_hub(Upstream& upstream) {
  auto hub = upstream.hub();
  const backend::HubRevision revision{"model", "main"};
  ignore(upstream.run(hub.find("model", "main")), upstream.run(hub.describe(revision)),
         upstream.run(hub.list(revision, 1000)));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static Upstream upstream;
  upstream.reply_with(text_of(data, size));
  check_registry(upstream);
  check_hub(upstream);
  return 0;
}
