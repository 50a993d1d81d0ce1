#include "src/admin/cache.h"

#include <nlohmann/json.hpp>

#include "src/base/human.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;

struct CacheRoutes {
  metadata::Client& metadata;
  const tasks::CacheExpiry& expiry;

  net::Task<json> show(std::string /*name*/) const {
    KR_CO_TRY(const auto period, co_await expiry.period());
    KR_CO_TRY(const auto pins, co_await tasks::list_pins(metadata));
    co_return json{{"expiry_s", period ? json(in_seconds(*period)) : json()}, {"pins", pins}};
  }

  net::Task<json> drop(std::string name) const {
    KR_CO_TRY(const std::uint64_t manifests, co_await expiry.drop(name));
    co_return json{{"manifests", manifests}};
  }

  net::Task<json> pin(std::string name) const {
    KR_CO_TRY(const auto image, tasks::ImageName::parse(name));
    KR_CO_CHECK(co_await tasks::pin_image(metadata, image));
    co_return json{{"name", image.str()}};
  }

  net::Task<json> unpin(std::string name) const {
    KR_CO_TRY(const auto image, tasks::ImageName::parse(name));
    KR_CO_TRY(const bool was_pinned, co_await tasks::unpin_image(metadata, image));
    co_return json{{"name", image.str()}, {"was_pinned", was_pinned}};
  }

  using Action = net::Task<json> (CacheRoutes::*)(std::string) const;
  net::Task<> serve(Action action, http::Exchange& exchange) const {
    KR_CO_CHECK(metadata.require_version(metadata::state::ForgetCached::kWire.since, "cache expiry"));
    KR_CO_TRY(const json body, co_await (this->*action)(exchange.request().query("name").value_or("")));
    co_return co_await exchange.reply(200, {{"Content-Type", "application/json"}}, body.dump() + "\n");
  }
};

}  // namespace

void add_cache_routes(http::Router& router, metadata::Client& metadata, const tasks::CacheExpiry& expiry) {
  const auto routes = std::make_shared<const CacheRoutes>(metadata, expiry);
  const auto add = [&](http::Method method, const char* path, CacheRoutes::Action action) {
    router.add(method, path, http::Need::a_node(), std::bind_front(&CacheRoutes::serve, routes, action));
  };
  add(http::Method::kGet, "/cache", &CacheRoutes::show);
  add(http::Method::kDelete, "/cache", &CacheRoutes::drop);
  add(http::Method::kPut, "/cache/pins", &CacheRoutes::pin);
  add(http::Method::kDelete, "/cache/pins", &CacheRoutes::unpin);
}

}  // namespace kraken::admin
