#include "src/node/metadata/state/describe.h"

#include <algorithm>
#include <variant>

#include "src/base/hex.h"
#include "src/node/metadata/state/commands.h"
#include "src/node/metadata/state/tables.h"
#include "storage/kv/keys.h"

namespace kraken::metadata::state {
namespace {

std::string seconds(Duration time) { return fmt::format("{:.3f}s", std::chrono::duration<double>(time).count()); }

// What a stranger may have chosen does not reach a terminal as it is.
std::string escaped(std::string_view text) {
  std::string out;
  for (const char c : text.substr(0, 300)) {
    if (c >= ' ' && c <= '~' && c != '"' && c != '\\')
      out += c;
    else
      out += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
  }
  return out;
}

std::string in_quotes(std::string_view text) { return '"' + escaped(text) + '"'; }

std::string part_text(const auto& part) { return part.str(); }
std::string part_text(const Repository& part) { return part.str().empty() ? "every repository" : part.str(); }
std::string part_text(const std::string& part) { return escaped(part); }
std::string part_text(const HashedName& part) { return part.hex(); }
std::string part_text(const TaskKey& part) { return fmt::format("{} due={}", part.id(), seconds(part.due)); }
std::string part_text(std::uint8_t part) { return std::to_string(part); }
std::string part_text(std::uint64_t part) { return std::to_string(part); }
template <class Tag>
std::string part_text(const Bytes20<Tag>& part) { return part.hex(); }

/// None for bytes that are no key of the table.
std::optional<std::string> key_text(const auto& table, std::string_view key) {
  const auto parts = table.parse(key);
  if (!parts) return std::nullopt;
  const auto pattern = fmt::runtime(std::string_view(table.shown));
  return std::apply([&](const auto&... part) { return fmt::format(pattern, part_text(part)...); }, *parts);
}

std::string list(const std::vector<Digest>& digests) {
  std::vector<std::string> hex;
  for (std::size_t i = 0; i < std::min<std::size_t>(digests.size(), 8); ++i) hex.push_back(digests[i].str());
  if (digests.size() > hex.size()) hex.push_back(fmt::format("and {} more", digests.size() - hex.size()));
  return fmt::format("[{}]", fmt::join(hex, " "));
}

std::string line(const BlobRow& row) {
  std::vector<std::string> holders;
  for (const Holder& holder : row.holders)
    holders.push_back(
        fmt::format("{}@{}{}", holder.store.str(), in_quotes(holder.label), holder.suspect ? "(suspect)" : ""));
  std::string text = fmt::format("state={} size={} generation={} holders=[{}]", name(row.state), row.size,
                                 row.generation, fmt::join(holders, " "));
  for (const std::string& backend : row.backends) text += " backend=" + in_quotes(backend);
  if (row.condemned_at) text += " condemned_at=" + seconds(*row.condemned_at);
  return text;
}

std::string line(const MarkRow& row) { return "deadline=" + seconds(row.deadline); }

std::string line(const GoneRow& row) { return "deleted=" + seconds(row.time); }
std::string line(const MemberRow& row) { return "since=" + seconds(row.time); }

std::string suffix(const Provenance& provenance) {
  return provenance.is_recorded() ? fmt::format(" origin={} unix_ms={}", name(provenance.origin), provenance.time_ms) : "";
}

std::string suffix(const TagChange& change) {
  return change.is_recorded() ? fmt::format(" {}={}@{}", name(change.action), in_quotes(change.actor), change.time_ms) : "";
}

std::string line(const TagHistoryRow& row) {
  return fmt::format("sequence={} digest={} revision={}{} ended={} end_revision={}{}", row.sequence, row.digest.str(), row.revision,
                     suffix(row.change), seconds(row.ended), row.end_revision, row.deletion ? suffix(*row.deletion) : "");
}

std::string line(const TagRow& row) {
  return fmt::format("digest={} revision={} time={}{}", row.digest.str(), row.revision, seconds(row.time),
                     row.tombstone ? " tombstone" : "") + suffix(row.provenance) + suffix(row.move.change);
}

std::string line(const ManifestRow& row) {
  std::string text =
      fmt::format("media_type={} size={} push={} revision={} time={} references={}", in_quotes(row.media_type), row.size,
                  row.push.str(), row.revision, seconds(row.time), list(row.references));
  if (row.subject) text += " subject=" + row.subject->str();
  if (row.tombstone) text += " tombstone";
  return text + suffix(row.provenance);
}

std::string line(const ReferrerRow& row) {
  std::string text = fmt::format("media_type={} size={}", in_quotes(row.media_type), row.size);
  if (!row.described) return text + " (annotations are in the manifest)";
  if (!row.pushed_as.empty()) text += " pushed_as=" + in_quotes(row.pushed_as);
  return text + fmt::format(" artifact_type={} annotations={}", in_quotes(row.artifact_type), in_quotes(row.annotations));
}

std::string line(const std::optional<PushedAs>& row) { return row ? "pushed_as=" + in_quotes(row->digest) : ""; }

std::string line(const TagVersionRow& row) {
  return fmt::format("version={} revision={}{}", in_quotes(row.version.str()), row.revision, row.deleted ? " deleted" : "");
}

std::string line(const PulledRow& row) { return "time=" + seconds(row.time); }
std::string line(const LastPullRow& row) { return fmt::format("time_ms={}", row.time_ms); }
std::string line(const HostPullRow& row) {
  return fmt::format("time_ms={} tag={} sequence={}", row.time_ms, in_quotes(row.tag), row.sequence);
}
std::string line(const PullOrderRow& row) {
  return fmt::format("time={} {}@{} host={}", seconds(row.time), row.repository.str(), row.manifest.str(), in_quotes(row.host));
}
std::string line(const PullRecordRow& row) {
  return fmt::format("rows={} first={} next={} cut_ms={}", row.rows, row.first, row.next, row.cut_ms);
}

// Of its value no more than the size: it may be somebody's hash.
std::string line(const SettingRow& row) { return fmt::format("bytes={} revision={}", row.value.size(), row.revision); }

std::string line(const UsageRow& row) { return fmt::format("manifests={} imported={} bytes={}", row.manifests, row.imported, row.bytes); }
std::string line(const ShareRow& row) { return fmt::format("uses={} bytes={}{}", row.uses, row.bytes, row.is_counted_manifest ? " manifest" : ""); }
std::string line(const AllowanceRow& row) { return fmt::format("parts={} excess_bytes={}", row.parts.size(), row.excess_bytes); }
std::string line(const GarbageRow& row) { return fmt::format("repository={} bytes={}", row.repository.str(), row.bytes); }
std::string line(const GarbageSumRow& row) { return fmt::format("blobs={} bytes={}", row.blobs, row.bytes); }
std::string line(const UpkeepRow& row) { return fmt::format("since={} uncounted_at={}", seconds(row.since), row.uncounted_at); }

std::string line(const AliasRow& row) { return "content=" + row.content.str(); }

std::string line(const ElsewhereRow& row) { return "names=" + row.digest.str(); }

std::string line(const ReferrersIndexed& row) { return row.after ? "after=" + row.after->str() : "all"; }

std::string line(const MetainfoRow& row) {
  return fmt::format("infohash={} length={} piece_length={} pieces={}", row.infohash.hex(), row.length,
                     row.piece_length, row.piece_sums.size());
}

std::string line(const RefRow& row) {
  if (!row.verify) return "verified";
  return fmt::format("verify=task {} due {}", row.verify->id(), seconds(row.verify->due));
}

std::string line(const CollectionRow& row) {
  return (row.is_kept ? "retained (uploaded without a repository)" : "garbage-collected when unreferenced") +
         (row.task ? fmt::format("; task {} due {}", row.task->id(), seconds(row.task->due)) : std::string());
}

std::string line(const PurgeRow& row) { return fmt::format("task {} due {}", row.task.id(), seconds(row.task.due)); }

std::string line(const RevisionBaseRow& row) { return std::to_string(row.base); }

std::string line(const WalkRow& row) {
  if (row.stage == WalkStage::kDone) return "done";
  if (row.stage == WalkStage::kIndexed) return "waits for the indexes of other shards";
  const std::string place = row.last ? fmt::format("after {}{}", row.repository.str().empty() ? "" : row.repository.str() + "@", row.last->str()) : "begins";
  return (row.stage == WalkStage::kIndexes ? "indexes " : "blobs ") + place;
}

std::string line(const DeletedTagRow& row) {
  return fmt::format("named {} until {}, revision={}{}", row.digest.str(), seconds(row.time), row.revision,
                     row.with_manifest ? ", deleted with it" : "");
}

std::string line(const TaskRow& row) {
  std::string text(name(row.kind));
  if (row.digest != Digest()) text += " digest=" + row.digest.str();
  if (!row.digests.empty()) text += " digests=" + list(row.digests);
  if (!row.repository.str().empty()) text += " repository=" + row.repository.str();
  if (!row.tag.str().empty()) text += fmt::format(" tag={} tag_revision={}", row.tag.str(), row.tag_revision);
  if (row.manifest != Digest()) text += " manifest=" + row.manifest.str() + " push=" + row.push.str();
  if (!row.target.empty()) text += " target=" + in_quotes(row.target);
  text += fmt::format(" created={} revision={}", seconds(row.created), row.revision);
  if (row.failures > 0) text += fmt::format(" failures={} error={}", row.failures, in_quotes(row.error));
  if (row.claim) text += fmt::format(" claimed_by={} until={}", in_quotes(row.claim->claimant), seconds(row.claim->until));
  return text;
}

std::string line(const PeerRow& row) {
  return fmt::format("address={} port={} complete={} expires={}", in_quotes(row.ip), row.port, row.complete,
                     seconds(row.expires));
}

std::string line(NoValue) { return ""; }

std::string line(const std::string& sweep) { return "next=" + key_text(kPeers, sweep).value_or(""); }

}  // namespace

Described describe(kv::Family family, std::string_view key, std::string_view value) {
  const std::string front = key.size() < 2
                                ? fmt::format("{}", kv::name(family))
                                : fmt::format("{} shard={}", kv::name(family), kv::shard_of_key(key).value());
  std::optional<Described> found;
  for_each_table([&](const auto& table) {
    const auto name = table.kFamily == family ? key_text(table, key) : std::nullopt;
    if (!name) return;
    const auto row = table.decode(value);
    found = {front + " " + *name,
             row ? line(*row) : fmt::format("unreadable ({}): {}", row.error().detail, to_hex(value.substr(0, 64)))};
  });
  return found ? *std::move(found) : Described{fmt::format("{} key={}", front, to_hex(key)), to_hex(value.substr(0, 64))};
}

std::string describe_command(std::string_view bytes) {
  const auto command = decode_command(bytes);
  if (!command) return fmt::format("unreadable ({}): {}", command.error().detail, to_hex(bytes.substr(0, 64)));
  std::string text(name(*command));
  if (const Digest* digest = sharded_by_digest(*command)) text += " " + digest->str();
  if (const Repository* repository = repository_of(*command)) text += " " + repository->str();
  std::visit(
      [&text](const auto& c) {
        if constexpr (requires { c.content.str(); }) text += " content=" + c.content.str();
        if constexpr (requires { c.manifest.str(); }) text += "@" + c.manifest.str();
        if constexpr (requires { c.tags.front().str(); }) {
          for (const TagName& tag : c.tags) text += " tag=" + tag.str();
        }
        if constexpr (requires { c.tag.str(); }) text += " tag=" + c.tag.str();
        if constexpr (requires { c.ref; })
          text += fmt::format(" for {}@{} push={}", c.ref.repository.str(), c.ref.manifest.str(), c.ref.push.str());
        if constexpr (requires { c.push.str(); }) text += " push=" + c.push.str();
        if constexpr (requires { c.generation; }) text += fmt::format(" generation={}", c.generation);
        if constexpr (requires { c.holder.store; }) text += " store=" + c.holder.store.str();
        if constexpr (requires { c.store.str(); }) text += " store=" + c.store.str();
        if constexpr (requires { c.holders.front().store; }) {
          for (const Holder& holder : c.holders) text += " store=" + holder.store.str();
        }
        if constexpr (requires { c.records; }) text += fmt::format(" records={}", c.records.size());
        if constexpr (requires { c.name.size(); }) text += " name=" + in_quotes(c.name);
        if constexpr (requires { c.task.id(); }) text += " task=" + c.task.id();
        if constexpr (requires { c.task.kind; }) text += fmt::format(" kind={}", name(c.task.kind));
      },
      *command);
  return text;
}

}  // namespace kraken::metadata::state
