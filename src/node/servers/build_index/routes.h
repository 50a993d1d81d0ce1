#pragma once
// The build-index of a node: stock's tag API (facts §1.6) over the replicated metadata. Reads are linearizable, the
// last acknowledged put wins, and a put may be conditional:
//   If-Match: "<revision>" or "<digest>"   only if the tag stands there      else 412, body: the digest it stands at
//   If-None-Match: *                       only if the tag does not exist    else 409, body: the digest it stands at
// Answers about a tag carry `Kraken-Tag-Revision`. Beyond stock: DELETE /tags/{tag}; GET /tags/{tag}?stale=true, a replica's own
// word with or without a quorum, which says how old it may be (registry/answers.h "Kraken-Stale"), a 404 too.
// What a tag or a listing is answered with while no quorum answers, `Deps::reads` says, or the request: Kraken-Tags: strict (503),
// or stale_without_quorum (after an election's time, a replica's own word).
// GET /tags/{tag}?upstream=true is for agents: the upstream's value of a tag that a pushed one hides.
// With `Kraken-Known-Manifest` (registry/answers.h) a tag's manifest may come with it, which saves a pull one round trip.
// Threads: handlers run on any loop. What Deps points to must outlive the server.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "src/registry/oci/registry.h"

namespace kraken::build_index {

enum class Reads : std::uint8_t {
  kStrict,         // linearizable, or kUnavailable
  kWithoutQuorum,  // linearizable where a quorum forms in time, else as some replica has it
  kReplica,        // as some replica has it
  kUpstream,       // of one tag: as its upstream has it
};

/// Tags as the build-index needs them. Implemented over metadata (src/node/servers/build_index/store.h).
class TagStore {
 public:
  virtual ~TagStore() = default;
  struct Seen {
    std::optional<registry::TagValue> value;   // none: no such tag
    std::optional<registry::Staleness> stale;  // none: linearizable, and confirmed by its upstream
  };
  virtual net::Task<Seen> get(QualifiedTag tag, Reads reads) = 0;
  /// Points the tag at a manifest that the cluster has, with its references (design §6 "Manifest push").
  /// kNotFound: the cluster has no such blob. kInvalidArgument: it is no manifest.
  virtual net::Task<registry::PutOutcome> put(QualifiedTag tag, Digest digest, registry::Precondition precondition, std::string actor) = 0;
  /// As `put`, of the image alone, for another cluster: its tag is decided by versions (registry::Replicas).
  virtual net::Task<registry::PutOutcome> bring(Repository /*repository*/, Digest /*digest*/, std::string /*from*/) {
    co_return fail(Code::kUnsupported, "replication from other clusters is not supported by this server");
  }
  virtual net::Task<registry::RemoveOutcome> remove(QualifiedTag tag, registry::Precondition precondition, std::string actor) = 0;
  /// Tags of one repository behind `after`, at most `count`, in order; an empty page where the repository is not known, unless a
  /// replica says so: kUnavailable. Not kReplica.
  virtual net::Task<registry::Page> tags(Repository repository, std::string after, std::size_t count, Reads reads) = 0;
  /// Repositories that have a tag, behind `after`, in order. Not kReplica.
  virtual net::Task<registry::Page> repositories(std::string after, std::size_t count, Reads reads) = 0;
};

struct Deps {
  TagStore* tags = nullptr;
  const content::Store* store = nullptr;
  /// What GET /origin answers: "host:port" of this cluster's origin API.
  std::string origin_address;
  /// kStrict or kWithoutQuorum.
  Reads reads = Reads::kStrict;
  /// Null: what other clusters say is taken for a client's request.
  registry::Replicas* replicas = nullptr;
  /// Sends the tag to the remotes that match, again. Empty: there are none.
  std::function<net::Task<>(QualifiedTag)> replicate = {};
  /// Null: nobody hears of pulls.
  registry::PullListener* pulls = nullptr;
  /// A manifest that can be enclosed, if it is at hand: a tag's answer waits for no disk and no other node. Empty: none ever is.
  std::function<std::optional<std::string>(const content::Checked&)> manifest_at_hand = {};
};

void add_routes(http::Router& router, Deps deps);

}  // namespace kraken::build_index
