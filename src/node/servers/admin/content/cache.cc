#include "src/node/servers/admin/content/cache.h"

#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/base/human.h"
#include "src/node/upkeep/pin_budget.h"

namespace kraken::admin {
namespace {

struct CacheRoutes {
  catalog::Catalog& catalog;
  blobs::Service& service;
  const upkeep::CacheExpiry& expiry;

  net::Task<api::CacheStatus> show() const {
    KR_CO_TRY(const auto period, co_await expiry.period());
    KR_CO_TRY(const auto pins, co_await upkeep::list_pins(catalog.metadata()));
    co_return api::CacheStatus{period.transform(in_seconds), {pins.begin(), pins.end()}};
  }

  net::Task<api::Dropped> drop(api::ByName request) const {
    KR_CO_TRY(const std::uint64_t manifests, co_await expiry.drop(request.name));
    co_return api::Dropped{manifests};
  }

  net::Task<api::Pinned> pin(api::ByName request) const {
    KR_CO_TRY(const auto image, upkeep::ImageName::parse(request.name));
    const upkeep::AdmitPin admit = std::bind_front(upkeep::check_new_pin, std::ref(catalog), std::ref(service));
    KR_CO_CHECK(co_await upkeep::pin_image(catalog, image, admit));
    co_return api::Pinned{image.str()};
  }

  net::Task<api::Pinned> unpin(api::ByName request) const {
    KR_CO_TRY(const auto image, upkeep::ImageName::parse(request.name));
    KR_CO_TRY(const bool was_pinned, co_await upkeep::unpin_image(catalog.metadata(), image));
    co_return api::Pinned{image.str(), was_pinned};
  }
};

}  // namespace

void add_cache_routes(http::Router& router, catalog::Catalog& catalog, blobs::Service& blobs,
                      const upkeep::CacheExpiry& expiry) {
  const api::Binder serve(router, CacheRoutes{catalog, blobs, expiry});
  serve(api::kCache.status, &CacheRoutes::show);
  serve(api::kCache.drop, &CacheRoutes::drop);
  serve(api::kCache.pin, &CacheRoutes::pin);
  serve(api::kCache.unpin, &CacheRoutes::unpin);
}

}  // namespace kraken::admin
