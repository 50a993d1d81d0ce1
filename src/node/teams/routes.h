#pragma once
// The routes of this folder (docs/reference/http-api.md). Threads: any loop. The context outlives the servers.

#include "src/api/binder.h"
#include "src/api/teams.h"
#include "src/node/catalog/catalog.h"
#include "src/node/peers/agents.h"
#include "src/node/teams/service.h"
#include "src/node/teams/usage_report.h"
#include "src/node/upkeep/pull_record.h"

namespace kraken::teams {

struct Context {
  Service& service;
  const peers::Nodes& nodes;
  const peers::Agents& agents;
  blobs::Service& blobs;
  catalog::ManifestReader read_manifest;
  catalog::Catalog& catalog;
  upkeep::PullRecord& pulls;
  std::function<bool(const std::string& label)> answers;  // whether a node has just been heard of
  metadata::Client& metadata = service.deps.metadata;
  UsageReporter reporter{service, nodes};
};

void add_routes(http::Router& router, Context& context);

// The rest is private to this folder.

using Binder = api::Binder<std::reference_wrapper<Context>>;
void add_account_routes(const Binder& serve);
void add_block_routes(const Binder& serve);
void add_usage_routes(const Binder& serve);
void add_retention_routes(const Binder& serve);
/// Also before the cluster version of the others.
void add_secret_routes(http::Router& router, Context& context);
net::Task<Whereabouts> find_digest(Context& context, const http::RequestHead& head, api::ByDigest request);
void add_pull_routes(const Binder& serve);

/// `text` may be a SHA-512, or lack its algorithm.
net::Task<Digest> digest_parameter(Context& context, std::string text);
/// Waits until all nodes enforce the rows that start with `prefix`.
net::Task<Applied> await_nodes(Context& context, std::string prefix, Applied applied = {});
/// Removes a row, and waits likewise. Removing a missing one gives `warning`.
net::Task<Applied> remove_row(Context& context, std::string name, std::string warning);

}  // namespace kraken::teams
