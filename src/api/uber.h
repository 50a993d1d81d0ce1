#pragma once
// Uber Kraken's routes, and those that we added for agents on the same ports. Threads: constants.

#include "src/api/messages/access.h"
#include "src/api/messages/admin.h"
#include "src/api/messages/agent.h"
#include "src/api/messages/heartbeat.h"
#include "src/api/messages/imports.h"
#include "src/api/messages/names.h"
#include "src/api/messages/peer_context.h"
#include "src/api/messages/preheat.h"
#include "src/api/messages/swarm.h"
#include "src/api/messages/tracker.h"
#include "src/api/messages/unpack.h"
#include "src/api/registry.h"

namespace kraken::api {

inline constexpr struct BuildIndex {
  static constexpr Route route(http::Methods methods, std::string_view path, http::Need need, http::Action action) {
    return {methods, path, kIndexPorts, need, action, kUber};
  }
  // Uber Kraken's own HEAD asks the backend alone, but its nginx turns HEAD into GET: that is what clients know.
  Typed<TagQuery, TagReply> get_tag{route(kRead, "/tags/<tag>", kMayPull, kReadManifest),
                                    {.response_bytes = 4096 + kEnclosedBytesMax, .pace = Pace::kHeld}};
  Route delete_tag = route(kDelete, "/tags/<tag>", kMayDelete, kDeleteManifest);
  Route put_tag = route(kPut, "/tags/<tag>/digest/<digest>", kMayOverwrite, kPutManifest);
  Route list_repository = route(kGet, "/repositories/<repository>/tags", kMayList, kShow);
  Route list_all = route(kGet, "/list/", kAdmin, kShow);
  Route list_prefix = route(kGet, "/list/<prefix...>", kAdmin, kShow);
  Route replicate = route(kPost, "/remotes/tags/<tag>", kMayPush, kAdminister);
  Route origin = route(kGet, "/origin", kAuthenticated, kShow);
  Route duplicate_replicate =
      route(kPost, "/internal/duplicate/remotes/tags/<tag>/digest/<digest>", kAdmin, kAdminister);
  Route duplicate_put = route(kPut, "/internal/duplicate/tags/<tag>/digest/<digest>", kAdmin, kPutManifest);
  Typed<ByDigest, Digest> digest{route(kGet, "/digests/<digest>", kAuthenticated, kShow), {.response_bytes = 4096}};
  /// A 204 says that the registry is no upstream.
  Typed<MirrorQuery, Repository> mirror{route(kGet, "/mirrors/<name...>", kAuthenticated, kShow),
                                        {.response_bytes = 4096}};
  Typed<void, MirroredRegistries> registries{route(kGet, "/registries", kAuthenticated, kShow),
                                             {.response_bytes = 1 << 20}};
  Typed<ImportQuery, hub::Import> poll_import{route(kGet, "/imports/<tag>", kMayPull, kReadManifest),
                                              {.response_bytes = 1 << 20, .pace = Pace::kHeld}};
  Typed<ByQualifiedTag, VerbatimJson> describe_import{
      route(kGet, "/imports/<tag>/description", kMayPull, kReadManifest),
      {.response_bytes = 1 << 20, .pace = Pace::kHeld, .is_optional = true}};
  Typed<ExcerptQuery, ExcerptReply> excerpt{route(kGet, "/excerpts/<namespace>/<digest>", kMayPull, kReadBlob),
                                            {.response_bytes = 1 << 20, .pace = Pace::kHeld}};
  Route prefetch_v1{kPost, "/proxy/v1/registry/prefetch", kRegistryPort, kAdmin, kPrefetch, kUber};
  Route prefetch_v2{kPost, "/proxy/v2/registry/prefetch", kRegistryPort, kAdmin, kPrefetch, kUber};
} kBuildIndex;

inline constexpr struct Origin {
  static constexpr Route route(http::Methods methods, std::string_view path, http::Need need, http::Action action) {
    return {methods, path, {kRegistryPort, kOriginPort}, need, action, kUber};
  }
  /// Not on the registry port, which many more hosts can reach.
  static constexpr Route internal(http::Method method, std::string_view path) {
    return {method, path, kOriginPort, kAdmin, kAdminister, kUber};
  }
  Route locations = route(kGet, "/blobs/<digest>/locations", kAuthenticated, kShow);
  Route get_blob = route(kGet, "/namespace/<ns>/blobs/<digest>", kMayPull, kReadBlob);
  Route prefetch = route(kPost, "/namespace/<ns>/blobs/<digest>/prefetch", kMayPull, kPrefetch);
  Route replicate = route(kPost, "/namespace/<ns>/blobs/<digest>/remote/<remote>", kAdmin, kAdminister);
  Route head_blob = route(kHead, "/internal/namespace/<ns>/blobs/<digest>", kMayPull, kReadBlob);
  Route metainfo = route(kGet, "/internal/namespace/<ns>/blobs/<digest>/metainfo", kMayPull, kReadBlob);
  Typed<void, PeerContext> peer_context{route(kGet, "/internal/peercontext", kAuthenticated, kShow),
                                        {.timeout = std::chrono::seconds(3), .pace = Pace::kProbe}};
  Route start_upload = route(kPost, "/namespace/<ns>/blobs/<digest>/uploads", kMayPush, kStartUpload);
  Route patch_upload = route(kPatch, "/namespace/<ns>/blobs/<digest>/uploads/<uid>", kMayPush, kContinueUpload);
  Route commit_upload = route(kPut, "/namespace/<ns>/blobs/<digest>/uploads/<uid>", kMayPush, kContinueUpload);
  Route start_transfer = internal(kPost, "/internal/blobs/<digest>/uploads");
  Route patch_transfer = internal(kPatch, "/internal/blobs/<digest>/uploads/<uid>");
  Route commit_transfer = internal(kPut, "/internal/blobs/<digest>/uploads/<uid>");
  Route commit_duplicate = internal(kPut, "/internal/duplicate/namespace/<ns>/blobs/<digest>/uploads/<uid>");
  Route overwrite_metainfo = internal(kPost, "/internal/blobs/<digest>/metainfo");
  Route delete_blob = internal(kDelete, "/internal/blobs/<digest>");
  Route force_cleanup = internal(kPost, "/forcecleanup");
  Route force_cleanup_v2 = internal(kPost, "/forcecleanup/v2");
} kOrigin;

inline constexpr struct Tracker {
  static constexpr Route route(http::Method method, std::string_view path, http::Need need, http::Action action) {
    return {method, path, kTrackerPort, need, action, kUber};
  }
  static constexpr std::size_t kLarge = 16 << 20;
  static constexpr Limits kAnnounce{.response_bytes = 1 << 20, .is_optional = true};

  Typed<AnnounceSender, AnnounceReply, Announce> announce_v1{route(kGet, "/announce", kAuthenticated, kShow),
                                                             kAnnounce};
  Typed<void, AnnounceReply, DigestAnnounce> announce_digest{route(kPost, "/announce", kAuthenticated, kShow)};
  Typed<AnnounceTarget, AnnounceReply, Announce> announce_v2{
      route(kPost, "/announce/<infohash>", kAuthenticated, kShow), kAnnounce};
  Typed<MetaInfoQuery, TorrentInfo> metainfo{
      route(kGet, "/namespace/<ns>/blobs/<digest>/metainfo", kMayPull, kReadBlob),
      {.response_bytes = TorrentInfo::kJsonBytesMax}};
  Typed<InNamespace, LookupReply, Lookup> lookup{route(kPost, "/namespace/<ns>/lookup", kMayPull, kReadBlob),
                                                 {.response_bytes = 4 << 20, .is_optional = true}};
  /// src/core/bundle.h has the response's format.
  Typed<InNamespace, std::string, Lookup> bundle{route(kPost, "/namespace/<ns>/bundle", kMayPull, kReadBlob),
                                                 {.response_bytes = kLarge}};
  Typed<InNamespace, ImageAnnounceReply, ImageAnnounce> announce_image{
      route(kPost, "/namespace/<ns>/announce", kMayPull, kShow), {.response_bytes = kLarge, .is_optional = true}};
  Typed<void, OutageCapabilities, OutageRequest> capabilities{route(kPost, "/capabilities", kAuthenticated, kShow)};
  Typed<void, RawJson, Seeds> seeds{route(kPost, "/seeds", kAuthenticated, kShow),
                                    {.body_bytes = 256 << 10, .response_bytes = 1 << 20}};
  Typed<void, HeartbeatReply, Heartbeat> heartbeat{route(kPost, "/agents", kAgent, kShow),
                                                   {.response_bytes = kLarge, .is_optional = true}};
  Typed<void, preheat::Work, preheat::Report> preheat_work{route(kPost, "/preheat/work", kAgent, kShow),
                                                           {.body_bytes = 4 << 20, .response_bytes = kLarge}};
  Typed<void, AccessVerdict, AccessReview> review{route(kPost, "/access/review", kAgent, kShow),
                                                  {.body_bytes = 128 << 10, .response_bytes = kLarge}};
  Typed<void, access::SecretVerdict, access::SecretReview> review_secret{route(kPost, "/access/secret", kAgent, kShow),
                                                                         {.body_bytes = 64 << 10, .pace = Pace::kHeld}};
  /// src/registry/auth/trust_list.h has the bodies of these two.
  Typed<void, VerbatimJson, std::string> trust{route(kPost, "/access/trust", kAgent, kShow),
                                               {.body_bytes = 64, .response_bytes = kLarge, .pace = Pace::kHeld}};
  Typed<void, VerbatimJson, std::string> trust_changes{
      route(kPost, "/access/trust/changes", kAgent, kShow),
      {.body_bytes = 4096, .response_bytes = kLarge, .pace = Pace::kHeld}};
} kTracker;

inline constexpr struct AgentApi {
  static constexpr Route route(http::Method method, std::string_view path, http::Need need, http::Action action) {
    return {method, path, kAgentApiPort, need, action, kUber};
  }
  Route get_tag = route(kGet, "/tags/<tag>", kMayPull, kReadManifest);
  Route get_blob = route(kGet, "/namespace/<ns>/blobs/<digest>", kMayPull, kReadBlob);
  Route delete_blob = route(kDelete, "/blobs/<digest>", kAdmin, kDeleteBlob);
  Route preload = route(kGet, "/preload/tags/<tag>", kAdmin, kPrefetch);
  Route configure = route(kPatch, "/x/config/scheduler", kAdmin, kAdminister);
  Route blacklist = route(kGet, "/x/blacklist", kAdmin, kShow);
  Typed<PulledBlobs, admin::AgentPull> pulls{route(kGet, "/x/pulls", kAdmin, kShow), {.response_bytes = 8192}};
  Typed<void, DigestArray, DigestLines> which_cached{route(kPost, "/x/cache", kAdmin, kShow), {.body_bytes = 1 << 20}};
  Typed<CachedBlob, Stream> get_cached{route(kGet, "/x/cache/<digest>", kAdmin, kReadBlob)};
  Typed<void, void> heartbeat{route(kPost, "/x/heartbeat", kAdmin, kAdminister)};
  Typed<SwarmQuery, agent::SwarmSample> swarm{route(kGet, "/x/swarm", kAdmin, kShow)};
  Typed<void, MirroredRegistries> registries{Route{kGet, "/registries", kAgentRegistryPort, kMonitor, kShow, kUber}};
  Typed<void, unpack::Task, unpack::Report> unpack_work{
      Route{kPost, "/unpack/work", kAgentRegistryPort, kAdmin, kAdminister, kUber},
      {.body_bytes = 256 << 10, .timeout = std::chrono::seconds(5)}};
} kAgentApi;

/// How agents call routes that a standard or Uber Kraken defines. Their handlers serve all kinds of client, and read
/// the request themselves.
inline constexpr struct StandardCalls {
  /// A digest's bytes never change, and a cache also serves a deleted blob, so the node need not ask its leader.
  struct HeldBlob {
    std::string ns{};
    Digest digest{};
    std::string range{};
    Flag stale{true};
    void fields(this auto& s, auto each) { KR_REQUIRED(ns, digest) KR_ADDED(stale) }
    void headers(this auto& s, auto each) { each("Range", s.range); }
  };
  static constexpr Route as_head(Route route) {
    route.methods = kHead;
    return route;
  }

  Typed<void, void> readiness{kProbes.readiness, {.response_bytes = 1 << 20}};
  Typed<TagListQuery, TagListing> tags{kBuildIndex.list_repository, {.pace = Pace::kHeld}};
  Typed<OciTagsQuery, void> oci_tags{kRegistry.tags, {.response_bytes = 1 << 20}};
  Typed<OciPage, OciCatalog> catalog{kRegistry.catalog, {.response_bytes = 1 << 20, .pace = Pace::kHeld}};
  Typed<ReferrersQuery, VerbatimJson> referrers{kRegistry.referrers, {.pace = Pace::kHeld}};
  Typed<ManifestQuery, ManifestType> manifest_type{as_head(kRegistry.get_manifest)};
  Typed<HeldBlob, std::string> blob{kOrigin.get_blob};
  Typed<MetaInfoQuery, TorrentInfo> metainfo{kOrigin.metainfo, kTracker.metainfo.limits};
} kStandardCalls;

}  // namespace kraken::api
