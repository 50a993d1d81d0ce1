#pragma once
// The build-index of a node: Uber Kraken's tag API over the catalog. Reads are linearizable, the
// last acknowledged put wins, and a put may be conditional:
//   If-Match: "<revision>" or "<digest>"   only if the tag stands there      else 412, body: the digest it stands at
//   If-None-Match: *                       only if the tag does not exist    else 409, body: the digest it stands at
// Answers about a tag carry `Kraken-Tag-Revision`. Beyond stock: DELETE /tags/{tag}; GET /tags/{tag}?stale=true, a replica's own
// word with or without a quorum, which says how old it may be (registry/answers.h "Kraken-Stale"), a 404 too.
// What a tag or a listing is answered with while no quorum answers, `node.tags` says, or the request: Kraken-Tags: strict (503),
// or stale_without_quorum (after an election's time, a replica's own word).
// GET /tags/{tag}?upstream=true is for agents: the upstream's value of a tag that a pushed one hides.
// With `Kraken-Known-Manifest` (registry/answers.h) a tag's manifest may come with it, which saves a pull one round trip.
// Threads: handlers run on any loop. What Deps points to must outlive the server.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "src/node/catalog/catalog.h"

namespace kraken::build_index {

struct Deps {
  catalog::Catalog* catalog = nullptr;
  const content::Store* store = nullptr;
  /// What GET /origin answers: "host:port" of this cluster's origin API.
  std::string origin_address;
  /// Sends the tag to the remotes that match, again. Empty: there are none.
  std::function<net::Task<>(QualifiedTag)> replicate = {};
  /// Null: nobody hears of pulls.
  registry::PullListener* pulls = nullptr;
  /// A manifest that can be enclosed, if it is at hand: a tag's answer waits for no disk and no other node. Empty: none ever is.
  std::function<std::optional<std::string>(const content::Checked&)> manifest_at_hand = {};
};

void add_routes(http::Router& router, Deps deps);

}  // namespace kraken::build_index
