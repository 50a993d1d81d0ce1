#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "config/load.h"
#include "src/api/registry.h"
#include "src/base/problem_kinds.h"
#include "src/net/own_address.h"
#include "src/node/offline/preflight.h"
#include "storage/kv/rocksdb/open.h"
#include "tools/doctor/doctor.h"

namespace kraken::doctor {
namespace {

namespace fs = std::filesystem;

constexpr Duration kNodeTimeout = std::chrono::seconds(3);

class Node {
 public:
  Node(Remote& remote, const config::NodeConfig& config, const std::string& host, Findings& findings)
      : config_(config), host_(host), findings_(findings), remote_(remote) {}

  void examine() {
    const auto own = config::own_label(config_, config::host_identity());
    own ? findings_.good("label", "this node is " + *own) : findings_.bad("label", own.error().detail);
    ask();
    check_folder("metadata.path", config_.metadata.path, findings_);
    check_disk("metadata", "metadata.path", config_.metadata.path, metadata_needs(), "metadata.reserve");
    check_folder("blobs.path", config_.blobs.path, findings_);
    check_disk("blobs", "blobs.path", config_.blobs.path, config_.blobs.reserve, "blobs.reserve");
    check_file_systems();
    check_store();
    check_process(metrics_, findings_);
    check_certificates(config_.tls, "node", findings_);
    if (!running_ && config_.access.is_on() && ::geteuid() == 0)  // other users cannot tell
      for (const Error& fault : offline::check_access_files(config_.access)) findings_.bad("access", fault.detail);
    if (!running_ && config_.access.is_on() && config_.p2p.access == "off")
      findings_.note("p2p.access", std::string(kOpenPeersText));
    check_cluster(own.value_or(""));
  }

 private:
  /// The process knows better than anybody who looks from outside.
  void ask() {
    const auto node = client::parse_target(
        host_.empty() ? config::host_with_port(config_.node.host, config_.admin.port) : host_, config_.admin.port);
    if (!node) return findings_.bad("node", node.error().detail);
    const auto status = remote_.node_status(*node, kNodeTimeout);
    if (!status && status.error().code != Code::kProtocol)
      return findings_.note("node", "not running or unreachable: " + status.error().detail);
    if (!status)
      return findings_.bad("node", fmt::format("the server at {}:{} is not a kraken node; identify it with ss -ltnp",
                                               node->host, node->port));
    running_ = true;
    disks_ = status->disk;
    metrics_ = remote_.get(node->host, node->port, std::string(api::kProbes.metrics.path), kNodeTimeout).value_or("");
    if (status->ready) findings_.good("node", "running and ready");
    const auto whole = remote_.status(*node, kNodeTimeout);
    if (!whole) return findings_.bad("cluster", whole.error().detail);
    if (whole->problems.empty()) findings_.good("cluster", "no node reports a problem");
    for (const health::Problem& problem : whole->problems) add_problem(problem, status->label);
    check_peer_ports(whole->agents);
  }

  void check_peer_ports(const std::vector<health::AgentStatus>& agents) {
    constexpr std::size_t kDialledMax = 8;
    std::size_t open = 0;
    std::vector<std::string> closed;
    for (const health::AgentStatus& agent : agents) {
      if (agent.peer_port == 0 || agent.is_overdue() || open + closed.size() == kDialledMax) continue;
      const auto there = remote_.accepts({agent.address, agent.peer_port}, kNodeTimeout);
      if (there) ++open;
      if (!there) closed.push_back(fmt::format("agent {}: {}", agent.name, there.error().detail));
    }
    if (open > 0 && closed.empty())
      findings_.good("peer port", fmt::format("open on the {} agents that were tried", open));
    // A firewall may admit only other agents, which this host cannot tell from one that admits nobody.
    for (const std::string& agent : closed)
      open > 0 ? findings_.bad("peer port", agent + "; open that port, as on the other agents")
               : findings_.note("peer port", agent + "; check that it is open between the agents");
  }

  void add_problem(const health::Problem& problem, const std::string& own) {
    // These are mistakes in the setup: they last until somebody corrects them.
    constexpr std::pair<ProblemCode, std::string_view> kIds[] = {{ProblemCode::kConfigDiffers, "D04"},
                                                                 {ProblemCode::kPortClosed, "D12"},
                                                                 {ProblemCode::kLinkCut, "D12"},
                                                                 {ProblemCode::kClockSkew, "D20"}};
    std::string id;
    for (const auto& [code, its_id] : kIds)
      if (problem.is(code)) id = its_id;
    const bool is_here = problem.node.empty() || problem.node == own;
    findings_.add(
        {.kind = !id.empty() || problem.severity == ProblemKind::kPage ? Finding::Kind::kBad : Finding::Kind::kNote,
         .what = problem.node == own ? "node" : "cluster",
         .text = problem_text(problem),
         .id = id,
         .next = is_here && problem.next == "kraken doctor" ? "kraken help " + problem.code : problem_next(problem)});
  }

  void check_disk(const char* store, const char* key, const std::string& path, std::uint64_t needed,
                  const char* reserve) {
    Room room{.key = key, .path = path, .space = file::disk_space(visible(path)), .needed = needed, .reserve = reserve};
    if (const health::DiskStatus& disk = disks_[store]; disk.free_bytes && disk.total_bytes) {
      room.space = file::DiskSpace{.total_bytes = *disk.total_bytes, .available_bytes = *disk.free_bytes};
      // It begins again a little above where it stopped.
      if (disk.full) room.needed = needed + needed / 8;
    }
    check_room(room, findings_);
  }

  /// Room for the ballast is needed, too, where that was given up.
  std::uint64_t metadata_needs() const {
    std::error_code ec;
    const bool has_ballast = fs::exists(fs::path(config_.metadata.path) / "BALLAST", ec) || ec;
    const auto space = file::disk_space(visible(config_.metadata.path));
    if (has_ballast || !space) return config_.metadata.reserve;
    return config_.metadata.reserve + std::min(config_.metadata.ballast, space->total_bytes / 50);
  }

  void check_file_systems() {
    struct stat blobs{};
    struct stat uploads{};
    if (::stat(visible(config_.blobs.path).c_str(), &blobs) != 0) return;
    if (::stat(visible(config_.uploads_path()).c_str(), &uploads) != 0) return;
    if (blobs.st_dev != uploads.st_dev)
      findings_.bad("blobs.uploads_path", fmt::format("{} is on a different file system than {}; put both on the same "
                                                      "one, because finished uploads are moved by rename",
                                                      config_.uploads_path(), config_.blobs.path));
  }

  void check_store() {
    const fs::path folder = config_.metadata.path;
    const fs::path current = folder / "CURRENT";
    if (::access(current.c_str(), R_OK) != 0 || ::access(folder.c_str(), R_OK | X_OK) != 0) {
      if (errno == EACCES) return findings_.skipped("store", "this user cannot read " + folder.string());
      return findings_.note("store", "no metadata yet; the node will start empty");
    }
    auto checked = kv::check_rocksdb(folder);
    if (!checked && running_) checked = kv::check_rocksdb(folder);  // files come and go under a node that runs
    if (checked) return findings_.good("store", "logs and tables are intact");
    if (running_ && checked.error().code != Code::kCorrupt)
      return findings_.skipped("store", "the running node is modifying it: " + checked.error().detail);
    findings_.bad("store", checked.error().detail);
  }

  void check_cluster(const std::string& own) {
    const auto members = config::members(config_);
    if (!members) return findings_.bad("hashstate", members.error().detail);
    Bind bind{.key = "node.host",
              .addresses = offline::address_options(config_, *members),
              .others = {},
              .ports = {config_.proxy.port, config_.origin.port, config_.origin.peer_port, config_.tracker.port,
                        config_.build_index.port, config_.raft.port, config_.admin.port, config_.proxy.balanced_port,
                        config_.tracker.balanced_port},
              .running = running_,
              .who = "the other nodes"};
    for (const config::Member& member : *members)
      if (member.label != own) bind.others.push_back(member.host);
    check_addresses(bind, findings_);
    for (const config::Member& member : *members) {
      if (member.label == own) {
        if (config::is_loopback(member.host) && !std::ranges::all_of(bind.others, config::is_loopback))
          findings_.bad("hashstate", fmt::format("{} has the loopback address {}, which other nodes cannot reach; use "
                                                 "this host's network address in every node's hashstate",
                                                 own, member.host));
        continue;
      }
      if (running_) continue;  // the node probes every port itself
      const auto answer =
          remote_.get(member.host, config_.admin.port, std::string(api::kProbes.node_livez.path), kNodeTimeout);
      answer
          ? findings_.good("node " + member.label, member.host + " is reachable")
          : findings_.note("node " + member.label,
                           fmt::format("{} is unreachable on port {}: {}; start it, or open the port between the nodes",
                                       member.host, config_.admin.port, answer.error().detail));
    }
  }

  const config::NodeConfig& config_;
  const std::string& host_;
  Findings& findings_;
  Remote& remote_;
  bool running_ = false;
  std::string metrics_;
  decltype(health::NodeStatus::disk) disks_;  // as the process sees them, which may look where this user may not
};

}  // namespace

void examine(Remote& remote, const config::NodeConfig& config, const std::string& host, Findings& findings) {
  Node(remote, config, host, findings).examine();
}

}  // namespace kraken::doctor
