#pragma once
// The Hugging Face hub's download API, as a view of the registry. Threads: any loop.

#include "http/router.h"
#include "src/registry/hub/imports.h"
#include "src/registry/hub/unverified_ranges.h"
#include "src/registry/oci/registry.h"

namespace kraken::hub {

/// Everything outlives the server.
struct Deps {
  registry::Interfaces registry;  // `store`; `pulls` if there is one
  Imports* imports = nullptr;
  net::FilePool* pool = nullptr;
  /// Whether the request's repository has the content. Empty if the interfaces check that themselves.
  std::function<net::Task<>(const http::RequestHead&, Digest)> check_content = {};
  // Only agents send headers ahead of their files. A node's client may send its next request to another node.
  std::function<bool(const Digest&)> is_cached = {};
  std::shared_ptr<UnverifiedRanges> unverified = nullptr;
};

void add_routes(http::Router& router, Deps deps);

}  // namespace kraken::hub
