#pragma once
// A repository as a whole, on any node; `kraken repo` asks.
//
//   GET /repository?name=<name>     {"tags", "untagged"}: how many of either; 404: there is none
//   DELETE /repository?name=<name>  {"manifests", "tags", "left", "more"}, as tasks::Removal has them
//   GET /deleted?name=<name>        {"tags": [{"tag", "manifest", "deleted_s": how long ago, at least}]}: what can be
//   had back POST /deleted?name=<name>:<tag> or <name>@<digest>
//                                   it comes back: {"manifest", "tags"}; 404: it cannot; 409: the tag was pushed since
//
// Threads: handlers run on any loop. The client outlives the server.

#include "src/jobs/routes.h"
#include "src/metadata/client.h"
#include "src/metadata/manifest_push.h"
#include "src/tasks/throttle.h"

namespace kraken::admin {

void add_repository_routes(http::Router& router, jobs::Runner& runner, metadata::Client& metadata,
                           metadata::ManifestReader read, tasks::PushLoad push_load);

}  // namespace kraken::admin
