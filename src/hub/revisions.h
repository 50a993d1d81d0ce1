#pragma once
// Finds the manifest that a request's revision stands for. Threads: any loop.

#include "src/base/ttl_cache.h"
#include "src/hub/imports.h"
#include "src/hub/responses.h"
#include "src/registry/registry.h"

namespace kraken::hub {

class Revisions {
 public:
  struct Found {
    ImportState state = ImportState::kReady;
    std::shared_ptr<const Revision> revision = nullptr;  // if it is kReady
  };

  /// Both outlive it.
  Revisions(registry::Manifests& manifests, Imports& imports) : manifests_(manifests), imports_(imports) {}

  /// Waits for a running import.
  net::Task<Found> find(Request request);

 private:
  net::Task<Found> find_tag(Request request, TagName tag);
  net::Task<ImportState> await_import(QualifiedTag name, std::string spelling);
  net::Task<Found> read(Request request, registry::Reference reference);

  registry::Manifests& manifests_;
  Imports& imports_;
  // Clients make two requests for each file. These keep them from reaching a node.
  TtlCache<std::shared_ptr<const Revision>> by_commit_{32};
  TtlCache<bool> polled_{10'000};
};

}  // namespace kraken::hub
