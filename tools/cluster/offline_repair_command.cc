// kraken repair --offline: the blobs of stopped nodes.

#include <map>
#include <nlohmann/json.hpp>

#include "config/load.h"
#include "src/node/offline/repair.h"
#include "src/node/placement.h"
#include "tools/cluster/blob_repair.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

using offline_repair::Finding;

class OfflineOutput final : public offline_repair::Listener {
 public:
  explicit OfflineOutput(Output output) : is_json_(output == Output::kJson) {}

  void found(const Finding& one) override {
    ++counts_[one.kind];
    const std::string outcome = !one.repair ? "" : *one.repair ? "OK" : one.repair->error().detail;
    if (is_json_) {
      findings_.push_back({{"content", one.digest.hex()},
                           {"origin", one.label},
                           {"what", name(one.kind)},
                           {"bytes", one.bytes},
                           {"from", one.from}});
      if (one.repair) findings_.back()["repaired"] = outcome;
      return;
    }
    const std::string copy = fmt::format("origin: {}, content: {}", one.label, one.digest.hex());
    fmt::print("{}, {}{}\n", copy, name(one.kind), one.from.empty() ? "" : ", from " + one.from);
    if (one.repair) fmt::print("{}, repaired: {}\n", copy, outcome);
    flush_output();
  }

  void lost(const Digest& digest) override {
    if (is_json_) return lost_.push_back(digest.hex());
    fmt::print("content: {}, lost\n", digest.hex());
  }

  void warn(const std::string& text) override { fmt::print(stderr, "kraken: warning: {}\n", text); }

  void summarize(const offline_repair::Report& all, bool was_applied) {
    if (is_json_) {
      const nlohmann::ordered_json out{
          {"records", all.records},   {"files", all.files}, {"shards", all.shards}, {"shards_read", all.shards_read},
          {"without_copy", all.lost}, {"lost", lost_},      {"findings", findings_}};
      fmt::print("{}\n", out.dump(2, ' ', false, nlohmann::json::error_handler_t::replace));
    }
    flush_output();
    std::string text;
    for (const auto& [kind, count] : counts_) text += fmt::format(", {} {}", count, name(kind));
    fmt::print(stderr, "kraken: {} records of {} of {} shards, {} files{}\n", all.records, all.shards_read, all.shards,
               all.files, text);
    if (was_applied)
      fmt::print(stderr, "kraken: {} of {} copied; the nodes register them when they start\n", all.repaired,
                 all.damaged);
    if (all.shards_read < all.shards)
      warn(fmt::format("blobs of {} shards may be missing unnoticed; add the metadata of more nodes",
                       all.shards - all.shards_read));
    if (all.lost > 0)
      warn(
          fmt::format("{} blobs are lost; once the nodes run, `kraken repair images` lists their images and looks for "
                      "other sources",
                      all.lost));
  }

 private:
  const bool is_json_;
  std::map<Finding::Kind, std::size_t> counts_;
  std::vector<nlohmann::ordered_json> findings_;
  std::vector<std::string> lost_;
};

Result<std::vector<offline_repair::StoppedNode>> stopped_nodes(std::vector<std::string> data,
                                                               const config::NodeConfig& config) {
  if (data.empty()) {
    const auto label = config::own_label(config, config::host_identity());
    if (!label)
      return std::unexpected(label.error().within("specify the directories with --data LABEL=METADATA,BLOBS"));
    data.push_back(fmt::format("{}={},{}", *label, config.metadata.path, config.blobs.path));
  }
  std::vector<offline_repair::StoppedNode> nodes;
  for (const std::string& text : data) {
    KR_TRY(nodes.emplace_back(), offline_repair::parse_stopped_node(text));
  }
  return nodes;
}

}  // namespace

int repair_offline(const BlobRepairWords& words, Output output) {
  if (words.config.empty())
    return report(Error{Code::kInvalidArgument, "--offline needs --config to read the hashstate"}, "repair"),
           kExitUsage;
  const auto loaded = config::load_node(service_options(words.config));
  if (!loaded) return report(loaded.error()), kExitConfig;
  const auto ring = node::ring_of(loaded->config);
  if (!ring) return report(ring.error()), kExitConfig;
  const auto nodes = stopped_nodes(words.data, loaded->config);
  if (!nodes) return report(nodes.error()), kExitUsage;
  const offline_repair::Options options{loaded->config.hashring.max_replica, words.apply && !words.dry_run,
                                        !words.no_hash};
  OfflineOutput printer(output);
  const auto result = offline_repair::run(*nodes, *ring, options, printer);
  if (!result) return report(result.error());
  printer.summarize(*result, options.apply);
  return result->is_whole() ? kExitOk : kExitDamaged;
}

}  // namespace kraken::tools
