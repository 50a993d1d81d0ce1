#pragma once
// `registry.mirrors`: the registries that the cluster caches. An entry is a shorter way to write a `registry_blob`
// backend, and the rest of the product sees only that backend. Threads: plain values.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config/backends.h"

namespace kraken::config {

struct Mirror {
  std::string host = {};  // It is [http://]HOST[:PORT] as written, or kEveryRegistry.
  std::string url = {};
  std::optional<bool> passthrough = {};  // Without a value, registry.passthrough decides.
  // These hold the other keys. What follows from the three above is added by `upstream`.
  Backend entry = {};
  RegistryBackend server = {};
  friend bool operator==(const Mirror&, const Mirror&) = default;

  static Mirror of(std::string host) { return {.host = std::move(host)}; }
  /// Whether it says nothing but its host.
  bool is_bare() const { return *this == of(host); }
  /// Returns the host as image references have it.
  std::string name() const { return host.substr(host.rfind('/') + 1); }
  Backend upstream(bool passthrough_by_default) const;
  /// Returns the key and the path of each file that its TLS connections need.
  std::vector<std::pair<std::string, std::string>> tls_files() const;
};

Fields fields(Mirror& mirror);
Binding binding_of(std::vector<Mirror>& mirrors);

}  // namespace kraken::config
