#pragma once
// The cluster as an agent sees it: any node answers anything, so each question goes to one host and, when that does not
// answer, to the next (hosts.h). Threads: any loop.
//
// Times: a linearizable tag read has 2 s a host and 6 s in all (design §6), one that does without a quorum 0.9 s in all; an
// announce 1 s a host, so that a tracker's node that is killed delays no pull by more than that; metainfo and small blobs half a second
// a host, and in each further round four times as long. A response that has begun gets that time anew with every byte.

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "http/client.h"
#include "src/agent/cluster/hosts.h"
#include "src/base/rng.h"
#include "src/core/bundle.h"
#include "src/core/names.h"
#include "src/hub/imports.h"
#include "src/p2p/announcer.h"
#include "src/registry/registry.h"

namespace kraken::agent {

struct ClusterHosts {
  std::unique_ptr<Hosts> trackers;
  std::unique_ptr<Hosts> build_indexes;
  std::unique_ptr<Hosts> origins;  // empty where only stock's lists are given: nothing comes straight from a holder
  std::shared_ptr<KnownNodes> known = nullptr;  // what the three fall back on; null: nothing is learned
};

class Cluster final : public p2p::Announcer, public hub::Imports {
 public:
  Cluster(http::Client& client, ClusterHosts hosts) : client_(client), hosts_(std::move(hosts)) {}

  net::Task<p2p::AnnounceReply> announce(InfoHash infohash, Digest digest, PeerInfo self, p2p::Claim claim) override;
  net::Task<TorrentInfo> describe(std::string ns, Digest digest, HashQuery query) override;
  /// The same, repeated while it is kPending.
  net::Task<TorrentInfo> describe_when_known(std::string ns, Digest digest, std::uint32_t known_hashes = 0);

  struct LookedUp {
    TorrentInfo info;
    std::optional<std::string> content;  // checked against the digest
  };
  /// Those of the blobs that the nodes have at hand. Fails with trackers of earlier releases.
  net::Task<std::vector<LookedUp>> look_up(std::string ns, std::vector<Digest> digests, std::uint64_t content_max);
  /// The same for the content of small blobs.
  net::Task<std::vector<BundledBlob>> bundle(std::string ns, std::vector<Digest> digests);
  struct ImageReply {
    std::vector<PeerInfo> agents;  // that pull the image
    std::map<Digest, p2p::AnnounceReply> blobs;
  };
  /// Fails with trackers of earlier releases.
  net::Task<ImageReply> announce_image(std::string ns, Digest image, std::vector<Digest> digests, PeerInfo self, bool wants_capability);
  struct Seed {
    Digest digest;
    InfoHash infohash;
    std::string repository = {};  // "": not known
  };
  /// Announces complete blobs, in one request per tracker if it supports that. `is_refresh`: it need not store them durably.
  net::Task<void> announce_seeds(PeerInfo self, std::vector<Seed> seeds, bool is_refresh);

  struct Tag {
    std::optional<Digest> digest;              // none: no such tag
    std::optional<registry::Staleness> stale;  // none: linearizable
    std::optional<DigestName> pushed_as = std::nullopt;  // as registry::TagValue has it
    std::string manifest = {};                           // checked against `digest`; empty: none was enclosed
  };
  /// Linearizable. kUnavailable after 6 s. `known_manifest` is for registry::kKnownManifestHeader; empty: none is wanted.
  net::Task<Tag> tag(QualifiedTag tag, std::string known_manifest = {});
  /// Linearizable, or, where a node finds no quorum, what its replica has; that it has none only where no other node knows better.
  /// kUnavailable within a second.
  net::Task<Tag> tag_without_quorum(QualifiedTag tag, std::string known_manifest = {});
  /// What a replica has. kUnavailable also where those that were asked have none.
  net::Task<Tag> stale_tag(QualifiedTag tag, Duration limit = std::chrono::seconds(6));
  struct Referrers {
    std::string json;  // an OCI index
    bool more = false;
    std::optional<registry::Staleness> stale;
  };
  /// A page of who refers to the manifest, behind `after`. kUnsupported: the nodes do not list them yet.
  net::Task<Referrers> referrers(Repository repository, DigestName subject, std::optional<DigestName> after);
  /// What stands under a SHA-512. kNotFound, also from nodes of an older release.
  net::Task<Digest> content_of(DigestName name);
  /// As registry::Mirrors::find. None from nodes of an older release. Within a second.
  net::Task<std::optional<Repository>> mirror_of(std::string host, Repository repository);
  /// The nodes' GET /registries. kNotFound from an older release.
  net::Task<std::string> registries();
  net::Task<hub::ImportState> poll(QualifiedTag name, std::string spelling) override;
  /// As registry::Tags::list; `without_quorum` as above. To a node of an older release an unknown repository is one without tags.
  net::Task<registry::Page> tags(Repository repository, std::string after, std::size_t count, bool without_quorum);
  /// kUnsupported: from a node of an older release.
  net::Task<registry::Page> catalog(std::string after, std::size_t count);
  /// What type the manifest was pushed as. kNotFound: not to this repository. kUnsupported: from a node of an older release. Within a second.
  net::Task<std::string> manifest_type(Repository repository, Digest digest);
  /// When a node last answered anything, be it an error. MonotonicTime::min(): none has yet.
  MonotonicTime heard() const { return MonotonicTime(heard_.load()); }
  /// Asks for any answer of any node, errors too. kUnavailable within 3 s.
  net::Task<void> answers();
  /// Whether `answers` fails, or has just failed with nothing heard since.
  net::Task<bool> is_down();
  /// The whole of a small blob from a node that holds it, checked against its digest. kTooLarge beyond.
  net::Task<std::string> blob(std::string ns, Digest digest, std::uint64_t bytes_max);
  net::Task<std::string> part(std::string ns, Digest digest, std::uint64_t offset, std::uint64_t bytes, std::size_t attempt) override;
  bool knows_origins() const { return !hosts_.origins->empty(); }
  /// GET /readiness of a build-index and of a tracker; the error says which is not.
  net::Task<void> build_index_ready();
  net::Task<void> tracker_ready();
  /// Says to one node, the same one while it answers, that this agent runs, and gives its answer (src/tracker/agents.h). kNotFound: one of an
  /// earlier release does not listen.
  net::Task<std::string> tell(std::string presence, std::size_t key);
  /// A request of src/access/review.h or src/preheat/protocol.h. kNotFound: the node does not serve that path.
  net::Task<std::string> post_tracker(std::string path, std::string body, Duration each, Duration all, std::size_t key);
  /// To all of them, within a second: it may have been another one before.
  net::Task<void> tell_all(std::string presence);

 private:
  struct Answer {
    int status = 0;
    http::Headers headers;
    std::string body;
  };
  struct Ask {
    http::Method method = http::Method::kGet;
    std::string target = {};
    http::Headers headers = {};
    std::string body = {};
    std::size_t key = 0;
    std::size_t bytes_max = 1 << 20;
    Duration each = std::chrono::seconds(2);
    Duration all = std::chrono::seconds(6);
    int rounds = 1;
    bool take_lack = false;  // a replica that lacks what was asked for is an answer, if no host has a better one
    bool take_any = false;   // any answer will do, errors too
  };
  /// The first answer below 500 (and not 404 with a Warning, which says that a backend did not answer).
  net::Task<Answer> ask(Hosts& hosts, Ask ask);
  static p2p::AnnounceReply parse_reply(const nlohmann::json& reply);
  net::Task<void> announce_batch(PeerInfo self, std::span<const Seed> seeds, bool is_refresh);
  net::Task<Tag> ask_tag(QualifiedTag tag, Ask question);
  net::Task<Answer> ask_one(net::HostPort host, Ask ask, Duration limit);

  http::Client& client_;
  ClusterHosts hosts_;
  std::atomic<MonotonicTime::rep> heard_{MonotonicTime::min().count()};
  std::atomic<MonotonicTime> slow_until_{MonotonicTime::min()};
  std::atomic<MonotonicTime> found_down_{MonotonicTime::min()};
  const std::size_t own_key_ = random_seed();  // spreads a fleet over the nodes
};

}  // namespace kraken::agent
