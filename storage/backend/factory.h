#pragma once
// From the settings of an entry to a backend that is ready for use. Threads: any.

#include <memory>

#include "config/backends.h"
#include "config/registry_name.h"
#include "src/base/error.h"
#include "storage/backend/backend.h"
#include "storage/backend/layout.h"
#include "storage/backend/pauses.h"
#include "storage/backend/registry/registry.h"
#include "storage/backend/registry/secret_check.h"
#include "storage/backend/slots.h"

namespace kraken::http {
class Client;
}

namespace kraken::net {
class FilePool;
class Pace;
}  // namespace kraken::net

namespace kraken::backend {

struct HubLink;

/// What follows from an entry's settings alone, and so is known even if its setup fails.
struct Traits {
  Layout layout;
  bool is_written = true;
  bool is_durable = true;               // as its type is
  std::vector<std::string> hosts = {};  // of an upstream registry: its address, then its aliases
};
Traits traits_of(const config::Backend& entry);

using config::canonical_host;

/// What a backend works with. `client` and `files` outlive it.
struct Means {
  http::Client& client;
  net::FilePool& files;
  std::shared_ptr<net::Pace> writes = nullptr;  // how fast files may be sent; the client keeps to it by itself
  std::shared_ptr<Slots> slots = std::make_shared<Slots>();
  std::shared_ptr<const HubLink> hub_link = nullptr;
  Pauses pauses = {};
  std::shared_ptr<LentSecrets> secrets = nullptr;
};

/// Null: the entry keeps nothing.
Result<std::unique_ptr<Backend>> make_backend(const config::Backend& entry, const Means& means);

/// REQUIRES: a registry with passthrough.
Result<std::shared_ptr<SecretCheck>> make_secret_check(const config::Backend& entry, const Means& means);

/// Of another registry. `tls`: of its entry.
Result<Registry::Options> registry_options(const config::RegistryBackend& settings,
                                           const config::Backend::Tls& tls = {});

}  // namespace kraken::backend
