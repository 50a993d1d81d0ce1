#pragma once
// What the rules of `retention` let go, on any node for the whole cluster; `kraken retention` asks.
//
//   POST /retention?dry_run=true|false   a JSON line for each tag or manifest as it goes, or would:
//                                        {"repository", "tag": only of a tag, "manifest", "pushed_s": how long ago,
//                                        "pulled_s": the same, to a day, if the tag was pulled since that is noted}
//                                        and at the end {"tags", "manifests", "more": a later run finds others}, or
//                                        {"error"}
//
// Threads: handlers run on any loop. What is passed outlives the server.

#include "src/node/jobs/routes.h"
#include "src/node/upkeep/retention.h"

namespace kraken::admin {

void add_retention_routes(http::Router& router, jobs::Runner& runner, upkeep::Retention& retention);

}  // namespace kraken::admin
