#pragma once

#include "config/backends/common.h"

namespace kraken::config {

struct Backend;  // config/backends.h

/// Two backends as one, while content moves from one to the other.
struct ShadowBackend {
  ShadowBackend();
  std::vector<Backend> sides;  // two: the active one, from which is read, and its shadow
  friend bool operator==(const ShadowBackend&, const ShadowBackend&);
};

void fields(Is<ShadowBackend> auto& shadow, const auto& each) {
  each("active_backend", shadow.sides.at(0));
  each("shadow_backend", shadow.sides.at(1));
}

BackendCheck check(ShadowBackend& shadow, const std::string& type);

}  // namespace kraken::config
