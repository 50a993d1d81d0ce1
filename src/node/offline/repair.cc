#include "src/node/offline/repair.h"

#include <algorithm>

#include "src/node/metadata/worth.h"
#include "src/node/offline/blob_directory.h"
#include "src/node/offline/records.h"
#include "storage/blob/layout.h"

namespace kraken::offline {
namespace {

using metadata::state::BlobRow;
using metadata::state::Holder;
using Kind = Finding::Kind;

struct Node {
  std::string label;
  BlobDirectory directory;
  Result<StoreId> store;

  bool is(const Holder& holder) const { return holder.label == label || store == holder.store; }
};

struct Blob {
  Digest digest;
  const BlobRow* row = nullptr;
  bool is_shard_read = false;
  std::uint64_t bytes = 0;
  std::map<std::string, Kind> damage{};       // by label
  std::map<std::string, fs::path> sources{};  // by label

  bool is_in_backend() const { return row != nullptr && metadata::worth_of(*row) != metadata::Worth::kRequired; }
  /// Garbage is not. Without its shard's records, any file may be.
  bool is_needed() const { return row != nullptr ? !row->condemned_at : !is_shard_read; }
};

class Repair {
 public:
  Repair(std::vector<Node> nodes, const ring::Ring& ring, const Options& options, Listener& listener)
      : nodes_(std::move(nodes)), ring_(ring), options_(options), listener_(listener) {}

  void check_shard(std::pair<unsigned, unsigned> prefixes, std::optional<Records::Rows> read) {
    const bool is_read = read.has_value();
    const Records::Rows rows = std::move(read).value_or(Records::Rows());
    ++report.shards;
    report.shards_read += is_read ? 1 : 0;
    report.records += rows.size();
    std::set<Digest> digests;
    for (const auto& [digest, row] : rows) digests.insert(digest);
    for (const Node& node : nodes_)
      if (const auto listed = node.directory.list(prefixes.first, prefixes.second, digests); !listed) {
        listener_.warn(listed.error().detail);
        report.has_listed_all = false;
      }
    for (const Digest& digest : digests) {
      const BlobRow* row = rows.contains(digest) ? &rows.at(digest) : nullptr;
      if (row == nullptr || row->readable()) check(examine({digest, row, is_read, row != nullptr ? row->size : 0}));
    }
  }

  Report report;

 private:
  Blob examine(Blob blob) {
    for (const Node& node : nodes_) {
      const fs::path path = node.directory.path_of(blob.digest);
      std::error_code error;
      const std::uint64_t bytes = fs::file_size(path, error);
      report.files += error ? 0U : 1U;
      if (error) {
        blob.damage[node.label] = Kind::kMissing;
      } else if (blob.row != nullptr && bytes != blob.bytes) {
        blob.damage[node.label] = Kind::kWrongSize;
      } else if (options_.hash && !verify(path, blob.digest)) {
        blob.damage[node.label] = Kind::kCorrupt;
      } else {
        blob.bytes = bytes;
        blob.sources[node.label] = path;
      }
    }
    // A file may have been set aside for a read error that has passed.
    for (const Node& node : nodes_)
      if (const fs::path path = node.directory.damaged_path_of(blob.digest);
          blob.sources.empty() && verify(path, blob.digest))
        blob.sources[node.label] = path;
    return blob;
  }

  std::optional<Kind> classify(const Blob& blob, const Node& node, bool is_owner) const {
    const bool is_named = blob.row != nullptr && node.store && blob.row->holder(*node.store) != nullptr;
    if (const auto damage = blob.damage.find(node.label); damage != blob.damage.end()) {
      if (blob.sources.empty() && !blob.is_needed()) return std::nullopt;
      if (damage->second != Kind::kMissing) return damage->second;
      const bool is_evicted = blob.sources.empty() && blob.is_in_backend();
      const bool is_orphan = blob.row == nullptr && blob.is_shard_read;
      return (is_owner || is_named) && !is_evicted && !is_orphan ? std::optional(Kind::kMissing) : std::nullopt;
    }
    if (blob.row == nullptr) return blob.is_shard_read ? std::optional(Kind::kNoRecord) : std::nullopt;
    if (!is_owner) return Kind::kSurplus;
    return is_named ? std::nullopt : std::optional(Kind::kUnnamed);
  }

  /// The nodes that may have a copy, and whose directories were not given.
  std::vector<std::string> other_holders(const Blob& blob) const {
    std::vector<std::string> labels;
    if (blob.row == nullptr) {
      for (const std::string& owner : ring_.owners(blob.digest, options_.max_replica))
        if (!std::ranges::contains(nodes_, owner, &Node::label)) labels.push_back(owner);
      return labels;
    }
    for (const Holder& holder : blob.row->holders)
      if (std::ranges::none_of(nodes_, [&](const Node& node) { return node.is(holder); }))
        labels.push_back(holder.label);
    return labels;
  }

  Result<> restore(const Blob& blob, Node& node, std::string& from) const {
    if (blob.sources.empty() && blob.is_in_backend()) return node.directory.set_aside(blob.digest);
    const auto others = other_holders(blob);
    Result<> result = fail(Code::kNotFound, "none of the given directories has an intact copy{}{}",
                           others.empty() ? "" : "; add --data for ", fmt::join(others, " or "));
    for (const auto& [label, path] : blob.sources) {
      from = label;
      result = node.directory.restore(blob.digest, path);
      if (result) break;
    }
    return result;
  }

  void check(const Blob& blob) {
    const std::vector<std::string> owners = ring_.owners(blob.digest, options_.max_replica);
    for (Node& node : nodes_) {
      const auto kind = classify(blob, node, std::ranges::contains(owners, node.label));
      if (!kind) continue;
      Finding finding{*kind, node.label, blob.digest, blob.bytes};
      if (finding.is_damage()) {
        ++report.damaged;
        if (!blob.sources.empty()) finding.from = blob.sources.begin()->first;
        if (options_.apply && finding.repair.emplace(restore(blob, node, finding.from))) ++report.repaired;
      }
      listener_.found(finding);
    }
    if (!blob.sources.empty() || !blob.is_needed() || blob.is_in_backend() || !other_holders(blob).empty()) return;
    ++report.lost;
    listener_.lost(blob.digest);
  }

  std::vector<Node> nodes_;
  const ring::Ring& ring_;
  const Options& options_;
  Listener& listener_;
};

/// A new disk does not tell who runs the node, so the other directories do.
std::optional<Owner> owner_of(const StoppedNode& node, const std::vector<StoppedNode>& all) {
  std::vector<fs::path> hints{node.blobs, node.blobs / blob::kLockFile, node.metadata};
  if (!blob::read_store_id(node.blobs)) {
    hints.push_back(node.blobs.parent_path());
    for (const StoppedNode& other : all) hints.push_back(other.blobs / blob::kLockFile);
  }
  for (const fs::path& hint : hints)
    if (const auto owner = service_user(hint)) return owner;
  return std::nullopt;
}

Result<> check_arguments(const std::vector<StoppedNode>& nodes, Listener& listener) {
  if (std::ranges::all_of(nodes, &fs::path::empty, &StoppedNode::metadata))
    return fail(Code::kInvalidArgument,
                "at least one metadata directory is required to list the blobs; pass --data LABEL=METADATA,BLOBS");
  for (const StoppedNode& node : nodes) {
    if (std::ranges::count(nodes, node.label, &StoppedNode::label) > 1 ||
        std::ranges::count(nodes, node.blobs, &StoppedNode::blobs) > 1)
      return fail(Code::kInvalidArgument, "--data names {} or its blob directory twice", node.label);
    if (blob::read_store_id(node.blobs)) continue;
    std::error_code error;
    if (fs::exists(node.blobs / "CURRENT", error) || blob::read_store_id(node.blobs / "blobs"))
      return fail(Code::kInvalidArgument, "{} is no blob directory; pass the one in blobs.path", node.blobs.string());
    listener.warn(fmt::format("{} has no valid {}, and counts as a new disk of {}", node.blobs.string(),
                              blob::kStoreIdFile, node.label));
  }
  return {};
}

}  // namespace

std::string_view name(Finding::Kind kind) {
  constexpr std::string_view kNames[] = {"missing", "wrong size", "corrupt", "surplus", "unnamed", "no record"};
  return kNames[static_cast<std::size_t>(kind)];
}

Result<StoppedNode> parse_stopped_node(std::string_view text) {
  const std::size_t equals = text.find('='), comma = text.find(',', equals);
  if (equals == 0 || comma == text.npos || comma + 1 == text.size())
    return fail(Code::kInvalidArgument,
                "--data must be LABEL=METADATA,BLOBS (two directories of a stopped node), not {}", text);
  std::error_code error;
  fs::path blobs = fs::weakly_canonical(fs::absolute(text.substr(comma + 1), error), error);
  if (error) return fail_errno(error.value(), text.substr(comma + 1));
  if (!blobs.has_filename()) blobs = blobs.parent_path();
  return StoppedNode{std::string(text.substr(0, equals)), text.substr(equals + 1, comma - equals - 1), blobs};
}

Result<Report> run(const std::vector<StoppedNode>& nodes, const ring::Ring& ring, const Options& options,
                   Listener& listener) {
  KR_CHECK(check_arguments(nodes, listener));
  Records records(listener);
  std::vector<Node> opened;
  for (const StoppedNode& node : nodes) {
    opened.push_back({node.label, {node.blobs, owner_of(node, nodes)}, blob::read_store_id(node.blobs)});
    if (options.apply) KR_CHECK(opened.back().directory.lock());
    KR_CHECK(records.add(node));
  }
  KR_CHECK(records.check_labels(nodes, ring));
  KR_TRY(const metadata::Shards shards, records.shards());
  std::ranges::sort(opened, {}, &Node::label);
  Repair repair(std::move(opened), ring, options, listener);
  for (std::uint32_t i = 0; i < shards.count(); ++i)
    repair.check_shard(shards.prefixes(shards.at(i)), records.read(shards.at(i)));
  return repair.report;
}

}  // namespace kraken::offline
