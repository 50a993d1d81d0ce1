#include "config/backends/registry.h"

#include <fmt/format.h>

#include "config/host_list.h"

namespace kraken::config {

BackendCheck check(RegistryBackend& registry, const std::string& type) {
  BackendCheck out{.name = "registry:" + registry.address, .wrong = {}};
  if (registry.address.empty()) out.wrong.push_back(fmt::format("of type {} requires `address`", type));
  return out;
}

}  // namespace kraken::config
