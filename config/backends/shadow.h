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

Fields fields(ShadowBackend& shadow);
BackendCheck check(ShadowBackend& shadow, const std::string& type);

}  // namespace kraken::config
