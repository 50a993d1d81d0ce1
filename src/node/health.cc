#include "src/node/health.h"

#include <algorithm>

#include "src/base/file.h"
#include "src/base/hex.h"
#include "src/core/digest.h"
#include "src/node/access/founding/tls_directory.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/health/monitor.h"
#include "src/node/health/problems.h"

namespace kraken::node {

health::Reason Health::FullDisk::reason(std::string_view before, std::string_view after) const {
  if (!failure.empty())
    return {"disk_failed",
            fmt::format("{}the disk of {} has failed ({}){}. Repair or replace it", before, path, failure, after)};
  return {health::disk_full_code(store),
          fmt::format("{}the disk of {} is full, below {}.reserve{}. Free some space", before, path, store, after)};
}

net::Worker Health::watch_metadata() {
  const auto look = [this] {
    const auto opened = file::open(std::filesystem::path(config_.metadata.path) / "CURRENT", O_RDONLY);
    has_metadata_ = opened || opened.error().code != Code::kNotFound;
  };
  return {.name = "node.metadata_directory",
          .step = net::blocking_step(*runtime_.pool, look),
          .every = std::chrono::seconds(2)};
}

void Health::note_rejected_agent(const std::string& address, std::string_view error) {
  rejected_agents_.failed(fmt::format("{} (at {})", error, address));
}

std::vector<Health::FullDisk> Health::full_disks() const {
  std::vector<FullDisk> full;
  if (const group::DiskStatus disk = metadata_.groups->disk(); disk.full)
    full.push_back({config_.metadata.path, "metadata", "the other nodes lead its shards", disk.others_lead});
  if (const blobs::Room room = storage_.blobs->disk.room(); room != blobs::Room::kHere)
    full.push_back({config_.blobs.path, "blobs", "uploads go to the other nodes", room == blobs::Room::kElsewhere,
                    storage_.blobs->disk.failure()});
  return full;
}

/// A node whose disk is full is one that a balancer had better pass over while another has room. Where none has, pulls
/// are better than nothing: then it is ready, and takes no pushes.
health::Reason Health::why_not_ready() const {
  if (stopping_) return {"stopping", "the node is stopping"};
  if (!listening_) return {"starting", "the node is starting"};
  if (!has_metadata_)
    return {
        "disk_failed",
        fmt::format(
            "the metadata in {} is gone. Restore the directory, or replace this node with `kraken repair replace {}`",
            config_.metadata.path, runtime_.label)};
  if (std::string why = metadata_.why_not_upgraded(); !why.empty()) return {"upgrade", std::move(why)};
  const access::Admittance& admittance = *metadata_.admittance;
  if (admittance.is_shut_out()) return {"access", admittance.why_not_admitting()};
  std::string waits_for = metadata_.groups->not_ready();
  if (waits_for.empty()) {
    if (std::string why = admittance.why_not_admitting(); !why.empty()) return {"access", std::move(why)};
    for (const FullDisk& disk : full_disks())
      if (disk.others_have_room) return disk.reason("", fmt::format(": {}", disk.instead));
    return {"backend", external_.backend_health->not_ready()};
  }
  std::string absent;
  for (const group::PeerStatus& peer : metadata_.groups->peers()) {
    if (peer.up || !peer.way.empty() || waits_for.find(peer.label) != std::string::npos) continue;
    absent += fmt::format("{}{} ({})", absent.empty() ? "" : ", ", peer.label,
                          peer.refused.empty() ? membership_.ring().host_of(peer.label).value_or("") : peer.refused);
  }
  return {"shards", absent.empty() ? waits_for : fmt::format("{}; not connected to {}", waits_for, absent)};
}

/// False for a node that the others reject: its shards may well have leaders.
bool Health::lacks_leader() const {
  return std::ranges::all_of(metadata_.groups->peers(), [](const auto& peer) { return peer.refused.empty(); }) &&
         std::ranges::any_of(metadata_.groups->status(),
                             [](const auto& shard) { return shard.local && shard.leader.empty(); });
}

std::string Health::not_serving() {
  constexpr Duration kStartMax = std::chrono::seconds(30);  // until then, a missing leader is part of starting
  std::string why = not_ready();
  if (why.empty()) was_serving_ = true;
  if (why.empty() || !is_listening() || !metadata_.admittance->admits()) return why;
  if (!metadata_.why_not_upgraded().empty()) return why;
  const std::string shards = metadata_.groups->not_ready();
  const bool has_started = was_serving_ || (lacks_leader() && system_clock().monotonic() - opened_ > kStartMax);
  if (shards.empty() || !has_started || metadata_.groups->membership().standing != "member") return why;
  const auto ring = membership_.ring().get();
  const auto reached = std::ranges::count_if(
      ring->members(), [this](const ring::Member& member) { return metadata_.liveness->up(member.label); });
  return 2 * static_cast<std::size_t>(reached) >= ring->size() ? "" : why;
}

health::Reason Health::why_no_pushes() const {
  if (!metadata_.why_not_upgraded().empty())
    return {"upgrade", "pushes are refused until every node runs this release and the stored data is upgraded"};
  for (const FullDisk& disk : full_disks())
    if (!disk.others_have_room)
      return disk.reason("pushes are refused: ", ", and the other nodes have no space either");
  // Too few disks can be reached for a blob: after the loss of most nodes for instance, when what is left may serve
  // what it has.
  const auto ring = membership_.ring().get();
  const std::size_t quorum = std::min<std::size_t>(config_.hashring.max_replica, ring->size()) / 2 + 1;
  std::size_t reached = 0;
  std::string silent;
  for (const ring::Member& member : ring->members()) {
    if (metadata_.liveness->up(member.label)) {
      ++reached;
    } else {
      silent += (silent.empty() ? "" : ", ") + member.label;
    }
  }
  if (reached >= quorum) return {};
  const bool has_quorum = !metadata_.groups->status(group::kSystemShard).leader.empty();
  return {
      "nodes_unreachable",
      fmt::format("pushes are refused: each blob must be written to {} disks, but these nodes are unreachable: {}. "
                  "Start them. {}",
                  quorum, silent,
                  has_quorum
                      ? "To replace a permanently lost node, start an empty one with its label and run `kraken repair "
                        "replace LABEL`"
                      : "If they are permanently lost, see `kraken help no_leader`")};
}

RaisedProblems Health::find_problems() const {
  RaisedProblems found;
  if (std::string text = runtime_.certificates->problem(); !text.empty())
    found.push_back({ProblemCode::kCertificate, std::move(text)});
  if (runtime_.gate && !runtime_.checks_peers) found.push_back({ProblemCode::kOpenPeers, std::string(kOpenPeersText)});
  for (const std::string& path : {config_.metadata.path, config_.blobs.path})
    if (const auto space = file::disk_space(path); space && space->available_inodes < space->total_inodes / 10)
      found.push_back({ProblemCode::kInodesLow,
                       fmt::format("the file system of {} has only {} of {} inodes left", path, space->available_inodes,
                                   space->total_inodes),
                       ProblemSubject::part_of_node(path)});
  if (const std::size_t count = runtime_.certificates->trust().revocation_count(); count > 100'000)
    found.push_back({ProblemCode::kManyRevocations, fmt::format("every agent holds {} revocations", count),
                     ProblemSubject::shared("revocations")});
  if (const Outcomes rejected = rejected_agents_.recent(); rejected.keeps_failing())
    found.push_back(
        {ProblemCode::kAgentsRefused, "this node rejects agents' certificates: " + rejected.commonest_error()});
  add_unusable_backends(found);
  return found;
}

/// Backends that are written are left out, because /status lists them with their pending writes.
void Health::add_unusable_backends(RaisedProblems& found) const {
  std::map<std::string, std::string> unusable = external_.upstreams->problems();
  for (const auto& [place, failure] : external_.backends->setup_failures())
    if (!place->is_written) unusable[place->name] = failure;
  for (const auto& [name, text] : unusable)
    found.push_back({ProblemCode::kBackend, text, ProblemSubject::shared(name)});
}

/// Keyed with the CA's key, so that it is of no use for guessing the token. "" unless the certificates are generated:
/// the nodes' handshake compares the token then.
std::string Health::token_checksum(const config::NodeConfig& config) {
  if (!config.tls.is_generated) return {};
  const auto keys = access::TlsDirectory(config).read();
  if (!keys) return "unknown";
  return "checksum " + to_hex(hmac_sha256(keys->root.key, config.cluster.token)).substr(0, 8);
}

std::map<std::string, std::string> Health::settings() const {
  const std::scoped_lock lock(settings_mutex_);
  auto all = settings_;
  all["access"] = access::access_mode(config_.access);  // changes only with a restart
  if (!token_checksum_.empty()) all["cluster.token"] = token_checksum_;
  for (const config::Member& member : membership_.hashstate())
    all[std::string(health::kHashstatePrefix) + member.label] =
        fmt::format("{} with weight {}", member.host, member.weight);
  return all;
}

std::map<std::string, double> Health::weights() const {
  std::map<std::string, double> by_label;
  for (const config::Member& member : membership_.hashstate()) by_label[member.label] = member.weight;
  return by_label;
}

void Health::reload(const config::NodeConfig& running) {
  const std::scoped_lock lock(settings_mutex_);
  settings_ = config::shared_values(running);
}

health::Condition Health::condition() const {
  health::Condition out{
      .not_ready = why_not_ready(),
      .takes_no_pushes = why_no_pushes(),
      .disks = {
          {"metadata", config_.metadata.path, config_.metadata.reserve, metadata_.groups->disk().full},
          {"blobs", config_.blobs.path, config_.blobs.reserve, storage_.blobs->disk.room() != blobs::Room::kHere}}};
  for (health::Reason* reason : {&out.not_ready, &out.takes_no_pushes})
    if (const std::string team = metadata_.teams->largest_team();
        !team.empty() && reason->code == health::disk_full_code("blobs"))
      reason->text += ". " + team;
  out.notes = metadata_.teams->notes();
  if (const std::string_view paused = metadata_.why_deletion_waits(); !paused.empty()) out.notes.emplace_back(paused);
  out.is_open = config_.access.open && !metadata_.admittance->is_shut_out();
  if (std::string note = storage_.misplaced_tags->note(); !note.empty()) out.notes.push_back(std::move(note));
  return out;
}

health::StatusDeps Health::status_deps(const Swarm& swarm, const peers::Agents& fleet,
                                       const http::ClientOutcomes& clients) {
  return {.self = runtime_.label,
          .zone = config_.node.zone,
          .incarnation = metadata_.incarnation,
          .roles = {{"proxy", config_.proxy.port},
                    {"origin", config_.origin.port},
                    {"peer", config_.origin.peer_port},
                    {"tracker", config_.tracker.port},
                    {"build_index", config_.build_index.port},
                    {"raft", config_.raft.port},
                    {"admin", config_.admin.port}},
          .max_replica = config_.hashring.max_replica,
          .hash = config_.hashring.hash,
          .hashstate_grace = config_.raft.adopt_after,
          .metadata_path = config_.metadata.path,
          .started = runtime_.started,
          .monitor = std::make_shared<health::Monitor>(),
          .pool = runtime_.pool.get(),
          .workers = &runtime_.workers,
          .certificates = runtime_.certificates.get(),
          .gate = runtime_.gate.get(),
          .groups = metadata_.groups.get(),
          .metadata = metadata_.client.get(),
          .followed = &metadata_.settings,
          .nodes = &metadata_.nodes,
          .fleet = &fleet,
          .agents = &swarm.agents,
          .inventory = &swarm.inventory,
          .peer_index = metadata_.peer_index.get(),
          .clients = &clients,
          .files = storage_.files.get(),
          .uploads = &storage_.blobs->uploads,
          .repair = jobs_.repair.get(),
          .scrubber = jobs_.scrubber.get(),
          .hash_scrubber = jobs_.hash_scrubber.get(),
          .backends = external_.backends.get(),
          .write_back = jobs_.write_back.get(),
          .replication = storage_.replication.get(),
          .backup = jobs_.backup.get(),
          .pull_secrets = &metadata_.teams->pull_secrets,
          .condition = [this] { return condition(); },
          .is_listening = [this] { return is_listening(); },
          .settings = [this] { return settings(); },
          .weights = [this] { return weights(); },
          .may_be_gone =
              [this](const std::string& label) { return membership_.forget_left(label, *metadata_.groups->ring()); }};
}

}  // namespace kraken::node
