#include "src/node/external_services.h"

namespace kraken::node {

ExternalServices::ExternalServices(Runtime& runtime)
    : client(std::make_unique<http::Client>(*runtime.pool, http::outbound())),
      remotes(std::make_unique<const remotes::Remotes>(runtime.config)),
      endpoints(std::make_unique<const remotes::Endpoints>(runtime.config.notifications.endpoints)) {
  auto configured = backend::Backends::make(runtime.config, *client, *runtime.pool);
  // A cluster with a list of registries can get its first mirror by a reload.
  if (configured.empty() && runtime.config.registry.names.empty() && runtime.config.registry.mirrors.empty()) return;
  backends = std::make_unique<backend::Backends>(std::move(configured));
  backend_health = std::make_unique<backend::HealthProbe>(*backends);
  upstreams = std::make_unique<backend::UpstreamWatch>(*backends);
  runtime.watching->add(backend_health->watch());
  runtime.watching->add(upstreams->watch());
}

}  // namespace kraken::node
