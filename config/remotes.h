#pragma once
// `remotes`: other clusters and registries that get what is pushed here. Threads: plain values.

#include <string>
#include <vector>

#include "config/backends/registry.h"
#include "src/base/error.h"

namespace kraken::config {

struct Remote {
  std::string name;
  /// kraken: another cluster of ours, with which tags are kept the same. registry: any OCI registry. stock:
  /// uber/kraken's build-index, by its own protocol.
  std::string type = "kraken";
  RegistryBackend server = {};     // where it is, and the login; its strip_prefix means nothing
  std::vector<std::string> match;  // regular expressions, found anywhere in repository:tag
  bool deletes = false;
  std::vector<std::string> allow_redirect = {};  // as for a backend
  bool plaintext = false;                        // likewise
  friend bool operator==(const Remote&, const Remote&) = default;
};

Fields fields(Remote& remote);
/// Binds a map from names to remotes or, as Uber Kraken writes it, from "host:port" to lists of expressions.
Binding binding_of(std::vector<Remote>& remotes);

}  // namespace kraken::config
