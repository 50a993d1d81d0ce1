#pragma once
// The cluster's own users, groups and rights, on any node for all of them; `kraken user`, `group` and `grant` ask.
//
//   GET    /rights                     {"users": [{"name", "groups"}], "groups": [{"who", "groups"}],
//                                      "rules": [{"to", "repositories", "may"}]}
//   PUT    /rights/users?name=alice    its bcrypt hash is the body. DELETE: with his groups and rules
//   PUT    /rights/groups?name=team-a&who=user:alice                                 DELETE: the same
//   PUT    /rights/rules?to=user:alice&repositories=team-a/**&may=pull,push          DELETE: the same, or without `may`
//   PUT    /rights/revocations?name=agent/app1, or ?key=<SHA-256>     GET: {"keys", "names": {name: Unix time}}
//   GET    /rights/explain?as=user:alice&repository=team-a/app&verb=push             {"allowed", "lines"}
//
// A change is answered once all nodes go by it, or five seconds later: {"behind": [nodes that did not say so]}.
// "remains" lists what still grants access that the change was meant to remove.
// Threads: handlers run on any loop. What Deps points to outlives the server.

#include <functional>
#include <string>
#include <vector>

#include "http/router.h"
#include "src/access/gate.h"
#include "src/blobs/forward.h"
#include "src/metadata/client.h"

namespace kraken::admin {

struct StatusDeps;

struct RightsDeps {
  metadata::Client* metadata = nullptr;
  access::Gate* gate = nullptr;  // null: nobody is asked who he is
  const StatusDeps* cluster = nullptr;
};

/// Those that a team's administrator may use too.
void add_team_rights_routes(http::Router& router, RightsDeps deps);
/// The others.
void add_rights_routes(http::Router& router, RightsDeps deps);

/// What stands behind them: the settings that access::Directory reads.
net::Task<access::Directory::Settings> rights_settings(metadata::Client& metadata, metadata::Read read);

}  // namespace kraken::admin
