#pragma once
// The routes that container runtimes, hub clients and probes use.

#include "src/api/messages/join.h"
#include "src/api/route.h"

namespace kraken::api {

inline constexpr http::Methods kRead{kGet, kHead};
inline constexpr http::Ports kRegistries{kRegistryPort, kAgentRegistryPort}, kIndexPorts{kRegistryPort, kIndexPort},
    kAgentPorts{kAgentRegistryPort, kAgentApiPort}, kRolePorts{kRegistryPort, kOriginPort, kTrackerPort, kIndexPort};

/// Each is also served with a trailing slash.
inline constexpr struct Registry {
  static constexpr http::Ports kAndIndex{kRegistryPort, kIndexPort, kAgentRegistryPort};  // where agents read
  static constexpr http::Need kMayGoOn = http::Need::to_go_on(http::Verb::kPush);
  static constexpr const char *kManifest = "/v2/<name...>/manifests/<reference>",
                              *kBlob = "/v2/<name...>/blobs/<digest>", *kUpload = "/v2/<name...>/blobs/uploads/<id>";

  Route banner{kRead, "/", kRegistries, kToken, kShow, kUber};
  Route version{kRead, "/v2", kRegistries, kToken, kShow, kOci};
  Route catalog{kGet, "/v2/_catalog", kAndIndex, kToken, kListRepositories, kOci};
  Route tags{kGet, "/v2/<name...>/tags/list", kAndIndex, kMayList, kShow, kOci};
  Route referrers{kRead, "/v2/<name...>/referrers/<digest>", kAndIndex, kMayPull, kListReferrers, kOci};
  Route get_manifest{kRead, kManifest, kAndIndex, kMayPull, kReadManifest, kOci};
  Route put_manifest{kPut, kManifest, kRegistryPort, kMayPush, kPutManifest, kOci};
  Route delete_manifest{kDelete, kManifest, kRegistryPort, kMayDelete, kDeleteManifest, kOci};
  Route get_blob{kGet, kBlob, kRegistries, kMayPull, kReadBlob, kOci};
  Route head_blob{kHead, kBlob, kRegistries, kMayPull, kReadBlob, kOci};
  Route delete_blob{kDelete, kBlob, kRegistryPort, kMayDelete, kDeleteBlob, kOci};
  Route start_upload{kPost, "/v2/<name...>/blobs/uploads", kRegistryPort, kMayPush, kStartUpload, kOci};
  Route patch_upload{kPatch, kUpload, kRegistryPort, kMayGoOn, kContinueUpload, kOci};
  Route put_upload{kPut, kUpload, kRegistryPort, kMayGoOn, kContinueUpload, kOci};
  Route get_upload{kGet, kUpload, kRegistryPort, kMayGoOn, kContinueUpload, kOci};
  Route delete_upload{kDelete, kUpload, kRegistryPort, kMayGoOn, kContinueUpload, kOci};
} kRegistry;

/// These patterns only name the routes: src/registry/hub parses the paths, and captures the repository alone.
inline constexpr struct Hub {
  Route info{kGet, "/<prefix>/api/<type>/<model...>", kRegistries, kMayPull, kReadManifest, kHub};
  Route paths{kPost, "/<prefix>/api/<type>/<model...>/paths-info/<revision>", kRegistries, kMayPull, kReadManifest,
              kHub};
  Route file{kRead, "/<name...>/resolve/<revision>/<file>", kRegistries, kMayPull, kReadBlob, kHub};
  Route raw{kRead, "/<name...>/raw/<revision>/<file>", kRegistries, kMayPull, kReadBlob, kHub};
  Route unsupported{{kGet, kHead, kPost}, "/<prefix>/api/<other...>", kRegistries, kAnybody, kShow, kHub};
} kModels;

inline constexpr struct Probes {
  Route health{kGet, "/health", kRolePorts, kAnybody, kProbe, kUber};
  Route readiness{kGet, "/readiness", kRolePorts, kAnybody, kProbe, kUber};
  Route node_health{kRead, "/health", kAdminPort, kAnybody, kProbe, kAdministration};
  Route node_livez{kRead, "/livez", kAdminPort, kAnybody, kProbe, kAdministration};
  Route node_readiness{kRead, "/readiness", kAdminPort, kAnybody, kProbe, kAdministration};
  Route node_readyz{kRead, "/readyz", kAdminPort, kAnybody, kProbe, kAdministration};
  Route servingz{kGet, "/servingz", kAdminPort, kAnybody, kProbe, kAdministration};
  Route agent_health{kGet, "/health", kAgentPorts, kAnybody, kProbe, kUber};
  Route agent_livez{kGet, "/livez", kAgentPorts, kAnybody, kProbe, kUber};
  Route agent_readiness{kGet, "/readiness", kAgentPorts, kAnybody, kProbe, kUber};
  Route agent_readyz{kGet, "/readyz", kAgentPorts, kAnybody, kProbe, kUber};
  Route metrics{kGet, "/metrics", {kAdminPort, kAgentApiPort}, kMonitor, kShow, kUber};
} kProbes;

inline constexpr struct Credentials {
  static constexpr http::Ports kNodePorts{kAdminPort, kRegistryPort, kOriginPort, kTrackerPort, kIndexPort};

  Route token{{kGet, kPost}, "/token", kNodePorts, kAnybody, kLogIn, kUber};
  Route agent_token{{kGet, kPost}, "/token", kAgentPorts, kAnybody, kLogIn, kUber};
  Route sso{kGet, "/sso", kNodePorts, kAnybody, kShow, kUber};
  Route install_script{kGet, "/install", kRegistryPort, kAnybody, kShow, kUber};
  Route install_package{kGet, "/install/package", kRegistryPort, kAnybody, kReadBlob, kUber};
  /// A node has a thousand agents wait for twenty seconds.
  static constexpr Limits kJoin{.body_bytes = 32 << 10, .response_bytes = 1 << 20, .timeout = std::chrono::seconds(40)};
  Typed<void, Authority> authority{Route{kGet, "/join", kIndexPorts, kAnybody, kShow, kUber}, kJoin};
  Typed<void, AgentCertificate, AgentJoin> join{Route{kPost, "/join", kIndexPorts, kAnybody, kEnroll, kUber}, kJoin};
  Typed<void, Authority> node_authority{Route{kGet, "/join/node", kAdminPort, kAnybody, kShow, kUber}, kJoin};
  Typed<void, NodeKeys, NodeJoin> join_node{
      Route{kPost, "/join/node", kAdminPort, kAnybody, kEnroll, kUber},
      {.body_bytes = 4096, .response_bytes = kJoin.response_bytes, .timeout = kJoin.timeout}};
  Typed<void, JoinTokenList> list_join_tokens{admin(kGet, "/join/tokens", kAdmin, kIndexPorts)};
  Typed<void, AddedJoinToken, NewJoinToken> add_join_token{admin(kPost, "/join/tokens", kAdmin, kIndexPorts)};
  Typed<ById, void> revoke_join_token{admin(kDelete, "/join/tokens/<id>", kAdmin, kIndexPorts)};
} kCredentials;

}  // namespace kraken::api
