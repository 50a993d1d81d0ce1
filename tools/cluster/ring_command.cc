#include <cstdio>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "config/load.h"
#include "src/core/digest.h"
#include "src/core/ring/hrw.h"
#include "src/core/ring/ring.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

struct Words {
  std::string file;
  std::string host;
  std::string digest;
};

struct Explained {
  ring::Ring ring;
  std::string hash;
  std::size_t max_replica = 0;
};

ring::Hash hash_of(const std::string& name) {
  if (name == "sha256") return ring::Hash::kSha256;
  return name == "md5" ? ring::Hash::kMd5 : ring::Hash::kMurmur3;
}

/// The hashstate of a file, which may not be adopted yet.
Result<Explained> from_file(const std::string& file) {
  config::LoadOptions options = service_options(file);
  KR_TRY(const auto loaded, config::load_node(options));
  KR_TRY(const auto members, config::members(loaded.config));
  std::vector<ring::Member> nodes;
  for (const auto& member : members) nodes.push_back({member.host, member.label, static_cast<double>(member.weight)});
  Explained out{.ring = {}, .hash = loaded.config.hashring.hash, .max_replica = loaded.config.hashring.max_replica};
  KR_TRY(out.ring, ring::Ring::make(std::move(nodes), hash_of(out.hash)));
  return out;
}

/// The ring that the cluster has.
Result<Explained> from_node(const std::string& host) {
  const AdminSession cluster(host);
  KR_TRY(const auto status, cluster.node_status());
  const Target& node = cluster.node;
  std::vector<ring::Member> nodes;
  for (const admin::RingMember& one : status.ring.nodes) {
    if (one.is_active()) nodes.push_back({one.host, one.label, one.weight});
  }
  if (nodes.empty()) return fail(Code::kUnavailable, "the node at {}:{} has no ring yet: its cluster has not formed", node.host, node.port);
  Explained out{.ring = {}, .hash = status.hashring.hash, .max_replica = status.hashring.max_replica};
  KR_TRY(out.ring, ring::Ring::make(std::move(nodes), hash_of(out.hash)));
  return out;
}

int explain(const Words& words, Output output) {
  const auto known = words.file.empty() ? from_node(words.host) : from_file(words.file);
  if (!known) {
    const int code = report(known.error());
    return words.file.empty() ? code : int{kExitConfig};
  }
  const ring::Ring* ring = &known->ring;
  auto digest = Digest::parse(words.digest.starts_with("sha256:") ? words.digest : "sha256:" + words.digest);
  if (!digest) return report(digest.error()), kExitUsage;
  const std::size_t replicas = known->max_replica;
  const auto owners = ring->owners(*digest, replicas);
  const auto order = ring->order(digest->shard_id());
  if (output == Output::kJson) {
    nlohmann::ordered_json json{{"digest", digest->str()}, {"max_replica", replicas}, {"owners", owners}, {"order", order}};
    fmt::print("{}\n", json.dump(2));
    return kExitOk;
  }
  std::vector<std::vector<std::string>> rows{{"RANK", "LABEL", "HOST", "WEIGHT", "OWNER"}};
  for (std::size_t i = 0; i < order.size(); ++i) {
    const ring::Member* member = ring->find(order[i]);
    rows.push_back({fmt::format("{}", i + 1), order[i], member->host, fmt::format("{:.0f}", member->weight), i < owners.size() ? "yes" : "fallback"});
  }
  fmt::print("{}\nring key {}, {}, max_replica {}\n\n{}", digest->str(), digest->hex().substr(0, 4), known->hash, replicas,
             format_table(rows));
  return kExitOk;
}

}  // namespace

void add_ring(CLI::App& app, Invocation& invocation) {
  CLI::App* ring = add_command(app, "ring", "Inspect blob placement on the hash ring", kClusterGroup);
  ring->require_subcommand(1);
  auto words = std::make_shared<Words>();
  CLI::App* command = add_command(*ring, "explain", "Show the owner and fallback nodes of a digest");
  command->add_option("digest", words->digest, "Blob digest, as sha256:HEX")->required();
  auto* file = command->add_option("-c,--config", words->file, "Read the hashstate from this file instead of a running node");
  add_host_option(*command, words->host)->excludes(file);
  command->footer("Examples:\n  kraken ring explain sha256:e3b0c442...\n  kraken ring explain sha256:e3b0c442... --config node.yaml");
  add_output_option(*command, invocation);
  command->callback([&invocation, words] { invocation.run = [&invocation, words] { return explain(*words, invocation.output); }; });
}

}  // namespace kraken::tools
