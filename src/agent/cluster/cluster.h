#pragma once
// The nodes' API, as an agent uses it. Any node answers anything; node_requests.h chooses among them. Threads: any
// loop.

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "http/client.h"
#include "src/agent/cluster/node_requests.h"
#include "src/api/uber.h"
#include "src/core/bundle.h"
#include "src/core/names.h"
#include "src/net/deadline.h"
#include "src/p2p/announcer.h"
#include "src/registry/hub/imports.h"
#include "src/registry/oci/registry.h"

namespace kraken::agent {

class Cluster final : public p2p::Announcer, public hub::Imports {
 public:
  Cluster(http::Client& client, ClusterHosts hosts, net::Executor loop)
      : hosts_(std::move(hosts)), requests_(client, hosts_, std::move(loop)) {}
  void stop() { requests_.stop(); }
  /// The nodes record this host's pulls under these, which are those of its heartbeats.
  void set_host(const std::string& name, const std::string& address);

  /// Sends any call of src/api. Without a key it goes to the node of `tell`. kNotFound: the node lacks the route.
  template <class T>
  net::Task<T> call(api::Call<T> request, std::optional<std::size_t> key = {}) {
    std::string path = request.target.substr(0, request.target.find('?'));
    return requests_.call(std::move(request), {.key = key.value_or(requests_.home)}, std::move(path));
  }

  /// For a caller that has a fallback: kUnavailable within a second, and at once while the nodes stay silent.
  template <class T>
  net::Task<T> promptly(net::Task<T> request) {
    KR_CO_CHECK(co_await check_silence(NodeHealth::kFallBackAfter));
    auto result = co_await net::with_deadline(NodeHealth::kFallBackAfter, std::move(request), "the nodes");
    if (!result && result.error().code == Code::kDeadlineExceeded) result.error().code = Code::kUnavailable;
    co_return result;
  }

  net::Task<p2p::AnnounceReply> announce(InfoHash infohash, Digest digest, PeerInfo self, p2p::Claim claim) override;
  net::Task<TorrentInfo> describe(std::string ns, Digest digest, HashQuery query) override;
  /// Repeats `describe` while it is kPending.
  net::Task<TorrentInfo> describe_when_known(std::string ns, Digest digest, std::uint32_t known_hashes = 0);
  net::Task<void> follow(std::string ns, Digest digest, std::uint32_t known, TakeUpdate take) override;

  struct LookedUp {
    TorrentInfo info;
    std::optional<std::string> content;  // checked against the digest
  };
  /// Those of the blobs that the nodes have at hand. Fails with Uber Kraken's trackers.
  net::Task<std::vector<LookedUp>> look_up(std::string ns, std::vector<Digest> digests, std::uint64_t content_max);
  /// The content of those small blobs that the nodes have at hand.
  net::Task<std::vector<BundledBlob>> bundle(std::string ns, std::vector<Digest> digests);
  struct ImageReply {
    std::vector<PeerInfo> agents;  // that pull the image
    std::map<Digest, p2p::AnnounceReply> blobs;
  };
  /// Fails with Uber Kraken's trackers.
  net::Task<ImageReply> announce_image(std::string ns, Digest image, std::vector<Digest> digests, PeerInfo self,
                                       bool wants_capability);
  struct Seed {
    Digest digest;
    InfoHash infohash;
    std::string repository = {};  // "": not known
  };
  /// Announces complete blobs, in one request per tracker if it supports that. `is_refresh`: it need not store them
  /// durably.
  net::Task<void> announce_seeds(PeerInfo self, std::vector<Seed> seeds, bool is_refresh);

  struct Tag {
    std::optional<Digest> digest;                        // none: no such tag
    std::optional<registry::Staleness> stale;            // none: linearizable
    std::optional<DigestName> pushed_as = std::nullopt;  // as registry::TagValue has it
    std::string manifest = {};                           // checked against `digest`; empty: none was enclosed
    TagTraits traits = {};
    /// Whether a quorum has confirmed it. Its upstream may not have.
    bool is_linearizable() const { return !stale || stale->is_backends; }
  };
  /// Linearizable. `known_manifest` is for api::kKnownManifestHeader; empty: none is wanted.
  net::Task<Tag> tag(QualifiedTag tag, std::string known_manifest = {});
  /// What the upstream has under a tag that hides it.
  net::Task<Tag> upstream_tag(QualifiedTag tag);
  /// Linearizable, or, where a node finds no quorum, what its replica has; that it has none only where no other node
  /// knows better. With a fallback, it is kUnavailable once all nodes have been silent for NodeHealth::kStuckAfter.
  net::Task<Tag> tag_without_quorum(QualifiedTag tag, std::string known_manifest = {}, bool has_fallback = false);
  /// What a replica has. kUnavailable also where those that were asked have none.
  net::Task<Tag> stale_tag(QualifiedTag tag);
  struct Referrers {
    std::string json;  // an OCI index
    bool more = false;
    std::optional<registry::Staleness> stale;
  };
  /// A page of who refers to the manifest, behind `after`. kUnsupported: from Uber Kraken's build-index.
  net::Task<Referrers> referrers(Repository repository, DigestName subject, std::optional<DigestName> after);
  /// What stands under a SHA-512. kNotFound, also from Uber Kraken's build-index.
  net::Task<Digest> content_of(DigestName name);
  /// As registry::Mirrors::find. None from Uber Kraken's build-index.
  net::Task<std::optional<Repository>> mirror_of(std::string host, Repository repository);
  net::Task<hub::Import> poll(hub::ImportRequest request) override;
  net::Task<std::string> hub_description(QualifiedTag name) override;
  net::Task<hub::Excerpt> excerpt(content::Permit permit, Digest digest, http::Range range) override;
  /// As registry::Tags::list; `without_quorum` as above. To Uber Kraken's build-index an unknown repository is one
  /// without tags.
  net::Task<registry::Page> tags(Repository repository, std::string after, std::size_t count, bool without_quorum);
  /// kUnsupported: from Uber Kraken's build-index.
  net::Task<registry::Page> catalog(std::string after, std::size_t count);
  /// What type the manifest was pushed as. kNotFound: not to this repository. kUnsupported: from Uber Kraken's
  /// build-index.
  net::Task<std::string> manifest_type(Repository repository, Digest digest);
  /// As in NodeHealth.
  MonotonicTime heard() const { return requests_.health().heard(); }
  Duration silence() const { return requests_.health().silence(system_clock().monotonic()); }
  bool seems_down() const { return requests_.health().suggests_outage(system_clock().monotonic()); }
  /// Whether not even a probe gets a response.
  net::Task<bool> is_down();
  net::Task<std::string> blob(std::string ns, Digest digest, std::uint64_t bytes_max) override;
  net::Task<std::string> part(std::string ns, Digest digest, std::uint64_t offset, std::uint64_t bytes,
                              std::size_t attempt) override;
  bool knows_origins() const { return !hosts_.origins->empty(); }
  /// GET /readiness of a build-index and of a tracker; the error says which is not.
  net::Task<void> build_index_ready();
  net::Task<void> tracker_ready();
  /// Reports to one node, the same one while it answers. kNotFound: Uber Kraken's trackers lack this route.
  net::Task<api::HeartbeatReply> tell(api::Heartbeat report, std::size_t key);
  /// To these nodes or else to all, within a second: it may have been another one before. Returns those that did not
  /// hear it.
  net::Task<std::vector<net::HostPort>> tell_all(api::Heartbeat report, std::vector<net::HostPort> nodes = {});
  bool checks_pull_secrets() const { return requests_.checks_pull_secrets; }
  void set_checks_pull_secrets(bool checks) { requests_.checks_pull_secrets = checks; }

 private:
  api::Request with_host(api::Request pull) const;
  /// kUnavailable: the nodes have been silent for so long, and answer no probe now.
  net::Task<void> check_silence(Duration limit);
  net::Task<void> check_ready(http::Port port, std::string role);
  static p2p::AnnounceReply reply_of(api::AnnounceReply reply);
  net::Task<void> announce_batch(PeerInfo self, std::span<const Seed> seeds, bool is_refresh);
  net::Task<Tag> ask_tag(std::string name, api::Call<api::TagReply> query, NodeRequest request = {});

  ClusterHosts hosts_;
  NodeRequests requests_;
  mutable std::mutex host_mutex_;
  std::string host_;  // the value of kAgentHeader; guarded by host_mutex_
};

}  // namespace kraken::agent
