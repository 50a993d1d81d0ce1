// kraken repair --offline: the blobs of stopped nodes.

#include <map>

#include "config/load.h"
#include "config/ring.h"
#include "src/base/json_fields.h"
#include "src/node/offline/repair.h"
#include "tools/cluster/blob_repair.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

struct FindingRow {
  std::string content{}, origin{}, what{};
  std::uint64_t bytes = 0;
  std::string from{};
  std::optional<std::string> repaired{};
  void fields(this auto& s, auto each) { KR_REQUIRED(content, origin, what, bytes, from) KR_SPARSE(repaired) }
};

struct OfflineResult {
  std::uint64_t records = 0, files = 0, shards = 0, shards_read = 0, without_copy = 0;
  std::vector<std::string> lost{};
  std::vector<FindingRow> findings{};
  void fields(this auto& s, auto each) {
    KR_REQUIRED(records, files, shards, shards_read, without_copy, lost, findings)
  }
};

/// The text has a line for each finding as it comes, and the JSON has them all at the end.
class OfflineOutput final : public offline::Listener {
 public:
  explicit OfflineOutput(Printer& out) : out_(out) {}

  void found(const offline::Finding& one) override {
    ++counts_[one.kind];
    FindingRow row{one.digest.hex(), one.label, std::string(name(one.kind)), one.bytes, one.from};
    if (one.repair) row.repaired = *one.repair ? "OK" : one.repair->error().detail;
    const std::string copy = fmt::format("origin: {}, content: {}", row.origin, row.content);
    std::string text = fmt::format("{}, {}{}\n", copy, row.what, row.from.empty() ? "" : ", from " + row.from);
    if (row.repaired) append_to(text, "{}, repaired: {}\n", copy, *row.repaired);
    out_.emit(only_as_text(text));
    flush_output();
    if (out_.format() == Output::kJson) findings_.push_back(std::move(row));  // There may be millions.
  }

  void lost(const Digest& digest) override {
    out_.emit(only_as_text(fmt::format("content: {}, lost\n", digest.hex())));
    if (out_.format() == Output::kJson) lost_.push_back(digest.hex());
  }

  void warn(const std::string& text) override { fmt::print(stderr, "kraken: warning: {}\n", text); }

  void summarize(const offline::Report& all, bool was_applied) {
    out_.emit(
        value_of(OfflineResult{all.records, all.files, all.shards, all.shards_read, all.lost, lost_, findings_}, ""));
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
  Printer& out_;
  std::map<offline::Finding::Kind, std::size_t> counts_;
  std::vector<FindingRow> findings_;
  std::vector<std::string> lost_;
};

Result<std::vector<offline::StoppedNode>> stopped_nodes(std::vector<std::string> data,
                                                        const config::NodeConfig& config) {
  if (data.empty()) {
    const auto label = config::own_label(config, config::host_identity());
    if (!label)
      return std::unexpected(label.error().within("specify the directories with --data LABEL=METADATA,BLOBS"));
    data.push_back(fmt::format("{}={},{}", *label, config.metadata.path, config.blobs.path));
  }
  std::vector<offline::StoppedNode> nodes;
  for (const std::string& text : data) {
    KR_TRY(nodes.emplace_back(), offline::parse_stopped_node(text));
  }
  return nodes;
}

}  // namespace

Outcome repair_offline(const BlobRepairArguments& arguments, Printer& out) {
  if (arguments.file.empty())
    return failure(Error{Code::kInvalidArgument, "--offline needs --config to read the hashstate"}, "repair")
        .exits_with(kExitUsage);
  const auto loaded = config::load_node(service_options(arguments.file));
  if (!loaded) return bad_configuration(loaded.error());
  const auto ring = config::ring_of(loaded->config);
  if (!ring) return bad_configuration(ring.error());
  const auto nodes = stopped_nodes(arguments.data, loaded->config);
  if (!nodes) return failure(nodes.error()).exits_with(kExitUsage);
  const offline::Options options{loaded->config.hashring.max_replica, arguments.apply && !arguments.dry_run,
                                 !arguments.no_hash};
  OfflineOutput printer(out);
  const auto result = offline::run(*nodes, *ring, options, printer);
  if (!result) return failure(result.error());
  printer.summarize(*result, options.apply);
  return result->is_whole() ? kExitOk : kExitDamaged;
}

}  // namespace kraken::tools
