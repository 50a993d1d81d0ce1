#pragma once
// The routes of this folder (docs/reference/http-api.md). Threads: any loop. The context outlives the servers.

#include "http/router.h"
#include "src/admin/ask_nodes.h"
#include "src/metadata/manifest_push.h"
#include "src/registry/registry.h"
#include "src/teams/service.h"
#include "src/teams/usage_report.h"

namespace kraken::teams {

struct Context {
  Service& service;
  const admin::StatusDeps& cluster;
  blobs::Service& blobs;
  registry::Mirrors& mirrors;
  metadata::ManifestReader read_manifest;
  metadata::Client& metadata = service.deps.metadata;
  UsageReporter reporter{service, cluster};
};

/// For the admin port.
void add_admin_routes(http::Router& router, Context& context);
/// For the registry ports too.
void add_usage_route(http::Router& router, Context& context);
void add_token_routes(http::Router& router, Context& context);
/// For the tracker's port. REQUIRES: authentication is enabled.
void add_secret_review_route(http::Router& router, Context& context);
/// Applies quotas and pull secrets to the routes that name a repository, and counts pushes.
http::Wrapper enforcing(Context& context);
/// The pull secrets that clients have lent to the nodes that are up.
net::Task<Names> borrow_secrets(const admin::StatusDeps& cluster, std::function<bool(const std::string&)> is_up,
                                std::string repository);

// The rest is private to this folder.

void add_disable_routes(http::Router& router, Context& context);
void add_block_routes(http::Router& router, Context& context);
void add_quota_routes(http::Router& router, Context& context);
net::Task<Whereabouts> find_digest(Context& context, const http::RequestHead& head);
net::Task<NameList> list_lent_secrets(Context& context, const http::RequestHead& head);

inline std::string parameter(const http::RequestHead& head, std::string_view key) {
  return head.query(key).value_or("");
}
/// The parameter `digest`, which may be a SHA-512 or lack its algorithm.
net::Task<Digest> digest_parameter(Context& context, const http::RequestHead& head);
/// Waits until all nodes enforce the rows that start with `prefix`.
net::Task<Applied> await_nodes(Context& context, std::string prefix, Applied applied = {});
/// Writes or removes a row, and waits likewise. Removing a missing one gives `warning`.
net::Task<Applied> set_row(Context& context, std::string name, std::optional<std::string> value,
                           std::string warning = {});

template <class Message>
http::Handler handler(Context& context, net::Task<Message> (*make)(Context&, const http::RequestHead&)) {
  return [&context, make](http::Exchange& exchange) {
    const Result<> supported = context.metadata.require_version(kClusterVersion, "this command");
    return supported ? admin::respond(exchange, make(context, exchange.request()))
                     : exchange.reply(503, {}, supported.error().detail);
  };
}

}  // namespace kraken::teams
