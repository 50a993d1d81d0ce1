// kraken ring explain: the nodes that own a digest.

#include "config/load.h"
#include "src/base/json_fields.h"
#include "src/core/digest.h"
#include "src/core/ring/hrw.h"
#include "src/core/ring/ring.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

struct RingArguments {
  std::string file;
  std::string host;
  std::string digest;

  void declare(Options& options) {
    options.add("digest", digest, arg::kText, "Blob digest, as sha256:HEX").required();
    options.add("-c,--config", file, arg::kFile, "Read the hashstate from this file instead of a running node");
    options.host(host).excludes("--config");
    options.output();
  }
};

struct DigestOwners {
  std::string digest{};
  std::size_t max_replica = 0;
  std::vector<std::string> owners{}, order{};
  void fields(this auto& s, auto each) { KR_REQUIRED(digest, max_replica, owners, order) }
};

struct DescribedRing {
  ring::Ring ring;
  std::string hash;
  std::size_t max_replica = 0;
};

ring::Hash hash_of(const std::string& name) {
  if (name == "sha256") return ring::Hash::kSha256;
  return name == "md5" ? ring::Hash::kMd5 : ring::Hash::kMurmur3;
}

/// The hashstate of a file, which may not be adopted yet.
Result<DescribedRing> from_file(const std::string& file) {
  config::LoadOptions options = service_options(file);
  KR_TRY(const auto loaded, config::load_node(options));
  KR_TRY(const auto members, config::members(loaded.config));
  std::vector<ring::Member> nodes;
  for (const auto& member : members) nodes.push_back({member.host, member.label, static_cast<double>(member.weight)});
  DescribedRing out{.ring = {}, .hash = loaded.config.hashring.hash, .max_replica = loaded.config.hashring.max_replica};
  KR_TRY(out.ring, ring::Ring::make(std::move(nodes), hash_of(out.hash)));
  return out;
}

/// The ring that the cluster has.
Result<DescribedRing> from_node(const std::string& host) {
  const AdminSession cluster(host);
  KR_TRY(const auto status, cluster.call(api::kStatus.node()));
  const Target& node = cluster.node;
  std::vector<ring::Member> nodes;
  for (const health::RingMember& one : status.ring.nodes) {
    if (one.is_active()) nodes.push_back({one.host, one.label, one.weight});
  }
  if (nodes.empty())
    return fail(Code::kUnavailable, "the node at {}:{} has no ring yet: its cluster has not formed", node.host,
                node.port);
  DescribedRing out{.ring = {}, .hash = status.hashring.hash, .max_replica = status.hashring.max_replica};
  KR_TRY(out.ring, ring::Ring::make(std::move(nodes), hash_of(out.hash)));
  return out;
}

Outcome explain_placement(const RingArguments& arguments) {
  const auto known = arguments.file.empty() ? from_node(arguments.host) : from_file(arguments.file);
  if (!known) return arguments.file.empty() ? failure(known.error()) : bad_configuration(known.error());
  const ring::Ring* ring = &known->ring;
  auto digest =
      Digest::parse(arguments.digest.starts_with("sha256:") ? arguments.digest : "sha256:" + arguments.digest);
  if (!digest) return failure(digest.error()).exits_with(kExitUsage);
  const std::size_t replicas = known->max_replica;
  const auto owners = ring->owners(*digest, replicas);
  const auto order = ring->order(digest->shard_id());
  Rows rows{{"RANK", "LABEL", "HOST", "WEIGHT", "OWNER"}};
  for (std::size_t i = 0; i < order.size(); ++i) {
    const ring::Member* member = ring->find(order[i]);
    rows.push_back({fmt::format("{}", i + 1), order[i], member->host, fmt::format("{:.0f}", member->weight),
                    i < owners.size() ? "yes" : "fallback"});
  }
  const std::string text = fmt::format("{}\nring key {}, {}, max_replica {}\n\n{}", *digest, digest->hex().substr(0, 4),
                                       known->hash, replicas, format_table(rows));
  return value_of(DigestOwners{digest->str(), replicas, owners, order}, text);
}

}  // namespace

Commands ring_commands() {
  return {command_group("ring", "Inspect blob placement on the hash ring"),
          command<explain_placement, RingArguments>("ring explain", "Show the owner and fallback nodes of a digest",
                                                    "Examples:\n  kraken ring explain sha256:e3b0c442...\n"
                                                    "  kraken ring explain sha256:e3b0c442... --config node.yaml")};
}

}  // namespace kraken::tools
