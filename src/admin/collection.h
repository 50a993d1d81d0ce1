#pragma once
// What no manifest needs any more: how much of it waits, and what keeps a blob. Any node answers for the cluster;
// `kraken gc` asks.
//
//   GET /gc                 {"off", "hold_s", "grace_s", "waiting": {"blobs", "bytes", "next_s"}, "condemned": {the
//   same},
//                            "shards", "shards_looked_through"}
//                           `off`: why nothing goes, or ""; `next_s`: until the first of them is looked at; the last
//                           two: how far the search for garbage from before version 2 has come
//   GET /gc/blobs/<digest>  what keeps it, and when it goes: see explain() in collection.cc
//   POST /gc?dry_run=true|false
//                           collects what is due now: a JSON line for each blob that goes, or would, {"digest",
//                           "bytes"}; at the end {"blobs", "bytes", "condemned": how many begin their grace}, or
//                           {"error"}
//
// Threads: handlers run on any loop. What Deps points to outlives the server.

#include "http/router.h"
#include "src/blobs/service.h"
#include "src/jobs/routes.h"
#include "src/metadata/client.h"

namespace kraken::admin {

struct CollectionDeps {
  metadata::Client* metadata = nullptr;
  blobs::Service* blobs = nullptr;
  jobs::Runner* runner = nullptr;
  bool is_disabled = false;
};

void add_collection_routes(http::Router& router, CollectionDeps deps);

}  // namespace kraken::admin
