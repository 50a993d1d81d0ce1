#pragma once
// The routes of the cluster's administrators. Any node responds for the whole cluster.

#include <nlohmann/json_fwd.hpp>

#include "src/api/messages/admin.h"
#include "src/api/messages/backup_request.h"
#include "src/api/messages/common.h"
#include "src/api/messages/fleet.h"
#include "src/api/messages/jobs.h"
#include "src/api/messages/upkeep.h"

namespace kraken::api {

struct Limit {
  std::uint64_t limit = 200;
  void fields(this auto& s, auto each) { KR_ADDED(limit) }
};

struct DryRun {
  bool dry_run = false;
  void fields(this auto& s, auto each) { KR_REQUIRED(dry_run) }
};

inline constexpr struct Status {
  struct OfAgents {
    std::string agents{};
    void fields(this auto& s, auto each) { KR_ADDED(agents) }
  };
  Typed<void, health::ClusterStatus> cluster{admin(kGet, "/status"), 2}, brief{cluster.with("brief=true")};
  Typed<void, health::NodeStatus> node{cluster.with(kThisNode)};
  Typed<void, admin::Checks> check{admin(kPost, "/status/check")}, check_node{check.with(kThisNode)};
  Typed<OfAgents, admin::PeerSummary> peer{admin(kGet, "/status/peer")};
  Typed<Limit, admin::Events> events{admin(kGet, "/events")}, node_events{events.with(kThisNode)};
  Typed<void, admin::SwarmLook> swarm{admin(kGet, "/swarm/look")}, node_swarm{swarm.with(kThisNode)};
  static constexpr Limits kWholeFleet{.body_bytes = 16 << 20, .response_bytes = 128 << 20};
  Typed<health::AgentQuery, health::AgentList> agents{admin(kGet, "/agents"), kWholeFleet};
  Typed<void, health::Fleet> node_agents{admin(kGet, "/internal/v1/fleet"), kWholeFleet};
  Typed<void, health::Fleet, health::AgentNames> agents_named{
      Route{kPost, "/internal/v1/fleet/named", kAdminPort, kAdmin, kShow, kAdministration}, kWholeFleet};
} kStatus;

inline constexpr struct Ring {
  struct Label {
    std::string label{};
    void fields(this auto& s, auto each) { KR_REQUIRED(label) }
  };
  struct Force {
    bool force = false;
    void fields(this auto& s, auto each) { KR_SPARSE(force) }
  };
  struct Shard {
    std::uint64_t shard = 0;
    void fields(this auto& s, auto each) { KR_REQUIRED(shard) }
  };
  Typed<void, std::string> contacts{admin(kGet, "/ring/contacts", kAnybody)};
  Typed<Label, std::string> replace{admin(kPost, "/ring/replace")}, replace_here{replace.with(kThisNode)};
  Typed<Force, std::string> adopt{admin(kPost, "/ring/adopt")};
  Typed<void, std::string> finish_rollout{admin(kPost, "/rollout/finish")};
  Typed<Shard, std::string> release{admin(kPost, "/raft/release")};
} kRing;

inline constexpr struct Repair {
  /// An `origin` limits the work to the blobs that this node owns or holds.
  struct Start {
    std::string origin{};
    std::uint64_t patience = 0;  // seconds
    void fields(this auto& s, auto each) { KR_SPARSE(origin, patience) }
  };
  struct NodeStart {
    bool files = true;  // also compare the files with their records
    void fields(this auto& s, auto each) { KR_ADDED(files) }
  };
  struct Progress {
    std::string origin{}, cursor{};
    std::uint64_t request = 0, after = 0;  // a node's part of the cursor
    void fields(this auto& s, auto each) { KR_SPARSE(origin, cursor, request, after) }
  };
  struct Backends {
    Text dry_run{};  // "1" or "true"
    void fields(this auto& s, auto each) { KR_SPARSE(dry_run) }
  };
  struct Scrub {
    std::string digest{};
    bool dry_run = false;
    void fields(this auto& s, auto each) { KR_SPARSE(digest, dry_run) }
  };
  Typed<Start, admin::RepairStart> start{admin(kPost, "/repair")};
  Typed<NodeStart, admin::NodeRepairStart> start_node{start.with(kThisNode)};
  Typed<Progress, admin::RepairProgress> progress{admin(kGet, "/repair")};
  Typed<Progress, admin::NodeRepairProgress> node_progress{progress.with(kThisNode)};
  Typed<Start, admin::RepairPlan> plan{progress.with("plan=1")}, node_plan{progress.with("scope=node&plan=1")};
  Typed<Backends, nlohmann::ordered_json> start_backends{admin(kPost, "/repair/backends")};
  Typed<void, nlohmann::ordered_json> backends{admin(kGet, "/repair/backends")};
  Typed<Scrub, JobOutput> scrub{admin(kPost, "/backup/scrub")};
  Typed<void, std::string> scrub_node{admin(kPost, "/scrub")};
  Typed<Scrub, std::string> scrub_blob{admin(kPost, "/scrub/<digest>")};
} kRepair;

inline constexpr struct Upkeep {
  struct Free {
    std::string repositories{};  // a pattern
    bool untagged = false;       // first deletes the manifests that no tag reaches
    bool dry_run = false;
    void fields(this auto& s, auto each) { KR_REQUIRED(repositories) KR_SPARSE(untagged, dry_run) }
  };
  struct Retain {
    std::string repositories{};
    bool dry_run = false;
    void fields(this auto& s, auto each) { KR_REQUIRED(repositories, dry_run) }
  };
  struct Tasks {
    std::uint64_t limit = 100;
    void fields(this auto& s, auto each) { KR_ADDED(limit) }
  };
  struct Remote {
    std::string remote{};
    bool dry_run = false;
    void fields(this auto& s, auto each) { KR_ADDED(remote, dry_run) }
  };
  Typed<void, admin::GcStatus> gc_status{admin(kGet, "/gc")};
  Typed<ByDigest, admin::BlobExplanation> gc_explain{admin(kGet, "/gc/blobs/<digest>")};
  Typed<DryRun, JobOutput> gc{admin(kPost, "/gc")}, retention{admin(kPost, "/retention")};
  /// The GET is always a dry run. The CLI uses it, because a node that ignored `dry_run` would delete.
  Typed<Free, JobOutput> gc_free{team(kPost, "/gc/free")}, gc_plan_free{team(kGet, "/gc/free")};
  Typed<Retain, JobOutput> team_retention{team(kPost, "/retention/run")};
  Typed<Remote, JobOutput> replicate{admin(kPost, "/replicate")};
  Typed<Tasks, admin::PendingTasks> tasks{admin(kGet, "/tasks")};
} kUpkeep;

inline constexpr struct Cache {
  struct Import {
    std::string from{};  // stored names or patterns, separated by commas
    std::string to{}, tags{};
    bool dry_run = false;
    void fields(this auto& s, auto each) { KR_REQUIRED(from) KR_SPARSE(to, tags, dry_run) }
  };
  Typed<void, CacheStatus> status{admin(kGet, "/cache")};
  Typed<ByName, Dropped> drop{admin(kDelete, "/cache")};
  Typed<ByName, Pinned> pin{admin(kPut, "/cache/pins")}, unpin{admin(kDelete, "/cache/pins")};
  Typed<Import, JobOutput> import_images{admin(kPost, "/import")};
} kCache;

inline constexpr struct Backup {
  struct Shard {
    std::uint64_t shard = 0, rows = 0;
    void fields(this auto& s, auto each) { KR_REQUIRED(shard, rows) }
  };
  Typed<backup::Request, JobOutput> run{admin(kPost, "/backup/<operation>")};
  Typed<Shard, Stream> export_shard{admin(kGet, "/backup/shard"), {.timeout = std::chrono::minutes(10)}};
  Typed<void, AgentAddresses> agents{admin(kGet, "/backup/agents")};
} kBackup;

inline constexpr struct Jobs {
  struct Resume {
    std::string id{};
    std::uint64_t from = 0;  // lines to skip
    void fields(this auto& s, auto each) { KR_REQUIRED(id) KR_ADDED(from) }
  };
  Typed<void, jobs::Listing> list{admin(kGet, "/jobs")};
  Typed<ById, jobs::Record> get{team(kGet, "/jobs/<id>")}, cancel{team(kDelete, "/jobs/<id>")};
  Typed<Resume, JobOutput> output{team(kGet, "/jobs/<id>/output")};
} kJobs;

/// `kraken inspect` also answers these itself, for a stopped node.
inline constexpr struct Inspect {
  Route rows = admin(kGet, "/inspect"), log = admin(kGet, "/inspect/log"), vote = admin(kGet, "/inspect/vote"),
        tables = admin(kGet, "/inspect/tables"), check = admin(kGet, "/inspect/check"),
        files = admin(kGet, "/inspect/files"), checkpoint = admin(kPost, "/inspect/checkpoint");
} kInspect;

inline constexpr struct Console {
  static constexpr http::Ports kPorts{kAdminPort, kRegistryPort};

  // The browser asks for a password here, and then sends it to the same directory. That must include /catalog.
  Route index = admin(kGet, "/console", kAuthenticated, kPorts);
  Route directory = admin(kGet, "/console/", kAnybody, kPorts);
  Route file = admin(kGet, "/console/<file>", kAnybody, kPorts);
  Route session = admin(kGet, "/console/session", kAuthenticated, kPorts);
  Route image{kGet, "/console/images/<repository>/<reference>", kPorts, kMayPull, kReadManifest, kAdministration};
  Route root = admin(kGet, "/", kAuthenticated), swarm = admin(kGet, "/swarm"), rates = admin(kGet, "/console/rates");
} kConsole;

}  // namespace kraken::api
