#include "src/node/external_services.h"

namespace kraken::node {

ExternalServices::ExternalServices(Runtime& runtime)
    : client(std::make_unique<http::Client>(*runtime.pool, http::outbound())),
      backends(std::make_unique<backend::Backends>(backend::Backends::make(runtime.config, *client, *runtime.pool))),
      backend_health(std::make_unique<backend::HealthProbe>(*backends)),
      upstreams(std::make_unique<backend::UpstreamWatch>(*backends)) {
  runtime.watching->add(backend_health->watch());
  runtime.watching->add(upstreams->watch());
}

}  // namespace kraken::node
