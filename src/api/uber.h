#pragma once
// Uber Kraken's routes, and those that we added for agents and nodes on the same ports.

#include "src/api/registry.h"

namespace kraken::api {

inline constexpr struct BuildIndex {
  static constexpr Route route(http::Methods methods, std::string_view path, http::Need need, http::Action action) {
    return {methods, path, kIndexPorts, need, action, kUber};
  }
  // Uber Kraken's own HEAD asks the backend alone, but its nginx turns HEAD into GET: that is what clients know.
  Route get_tag = route(kRead, "/tags/<tag>", kMayPull, kReadManifest);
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
  Route digest = route(kGet, "/digests/<digest>", kAuthenticated, kShow);
  Route mirror = route(kGet, "/mirrors/<name...>", kAuthenticated, kShow);
  Route registries = route(kGet, "/registries", kAuthenticated, kShow);
  Route poll_import = route(kGet, "/imports/<tag>", kMayPull, kReadManifest);
  Route describe_import = route(kGet, "/imports/<tag>/description", kMayPull, kReadManifest);
  Route excerpt = route(kGet, "/excerpts/<namespace>/<digest>", kMayPull, kReadBlob);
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
  Route peer_context = route(kGet, "/internal/peercontext", kAuthenticated, kShow);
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
  Route announce_v1 = route(kGet, "/announce", kAuthenticated, kShow);
  Route announce_digest = route(kPost, "/announce", kAuthenticated, kShow);
  Route announce_v2 = route(kPost, "/announce/<infohash>", kAuthenticated, kShow);
  Route metainfo = route(kGet, "/namespace/<ns>/blobs/<digest>/metainfo", kMayPull, kReadBlob);
  Route lookup = route(kPost, "/namespace/<ns>/lookup", kMayPull, kReadBlob);
  Route bundle = route(kPost, "/namespace/<ns>/bundle", kMayPull, kReadBlob);
  Route announce_image = route(kPost, "/namespace/<ns>/announce", kMayPull, kShow);
  Route capabilities = route(kPost, "/capabilities", kAuthenticated, kShow);
  Route seeds = route(kPost, "/seeds", kAuthenticated, kShow);
  Route heartbeat = route(kPost, "/agents", kAgent, kShow);
  Route preheat_work = route(kPost, "/preheat/work", kAgent, kShow);
  Route review = route(kPost, "/access/review", kAgent, kShow);
  Route review_secret = route(kPost, "/access/secret", kAgent, kShow);
  Route trust = route(kPost, "/access/trust", kAgent, kShow);
  Route trust_changes = route(kPost, "/access/trust/changes", kAgent, kShow);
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
  Route pulls = route(kGet, "/x/pulls", kAdmin, kShow);
  Route which_cached = route(kPost, "/x/cache", kAdmin, kShow);
  Route get_cached = route(kGet, "/x/cache/<digest>", kAdmin, kReadBlob);
  Route heartbeat = route(kPost, "/x/heartbeat", kAdmin, kAdminister);
  Route swarm = route(kGet, "/x/swarm", kAdmin, kShow);
  Route registries{kGet, "/registries", kAgentRegistryPort, kMonitor, kShow, kUber};
  Route unpack_work{kPost, "/unpack/work", kAgentRegistryPort, kAdmin, kAdminister, kUber};
} kAgentApi;

inline constexpr struct BetweenNodes {
  static constexpr http::Methods kRelayed{kGet, kHead, kPost, kPut, kDelete};
  static constexpr Route route(http::Methods methods, std::string_view path) {
    return {methods, path, kOriginPort, kAdmin, kCoordinate, kUber};
  }
  Route pause_backend = route(kPut, "/internal/v1/backend-pauses");
  Route store = route(kGet, "/internal/v1/store");
  Route have = route(kHead, "/internal/v1/blobs/<digest>");
  Route get = route(kGet, "/internal/v1/blobs/<digest>");
  Route put = route(kPut, "/internal/v1/blobs/<digest>");
  Route fetch = route(kPost, "/internal/v1/blobs/<digest>/fetch");
  Route let_go = route(kPost, "/internal/v1/blobs/<digest>/let_go");
  Route write_back = route(kPost, "/internal/v1/blobs/<digest>/write_back");
  Route refresh = route(kPost, "/internal/v1/blobs/<digest>/refresh");
  Route coming = route(kGet, "/internal/v1/blobs/<digest>/coming");
  Route hashes = route(kGet, "/internal/v1/blobs/<digest>/hashes");
  Route copy = route(kPost, "/internal/v1/blobs/<digest>/copy");
  Route release = route(kPost, "/internal/v1/blobs/<digest>/release");
  Route stage = route(kPut, "/internal/v1/transfers/<name>");
  Route place = route(kPost, "/internal/v1/transfers/<name>/place");
  Route discard = route(kDelete, "/internal/v1/transfers/<name>");
  Route relay = route(kRelayed, "/via/<label>/<rest...>");
  Route relay_admin{kRelayed, relay.path, kAdminPort, kAdmin, kAdminister, kAdministration};
} kBetweenNodes;

}  // namespace kraken::api
