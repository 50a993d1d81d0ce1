#include "tools/cluster/backup_results.h"

#include "src/api/messages/backup.h"
#include "src/base/human.h"
#include "src/base/printable.h"
#include "tools/text.h"

namespace kraken::tools {
namespace backup_results {
namespace {

using Number = std::optional<std::uint64_t>;

constexpr const char* kRehearsal =
    "This is a rehearsal, because the cluster that was backed up may still run. Nothing outside this cluster changes.\n"
    "If that cluster is gone, run: kraken backup resume --take-over\n";

std::string number(Number value) { return value ? std::to_string(*value) : "-"; }
std::string count(Number value, const char* noun) {
  return fmt::format("{} {}{}", number(value), noun, value == 1U ? "" : "s");
}
std::string size(Number bytes) { return bytes ? human_bytes(static_cast<double>(*bytes)) : "-"; }
std::string took(const backup::Overview& one) { return one.took_seconds ? human_duration(*one.took_seconds) : "-"; }

std::string text(const backup::ListResult& result, bool /*is_plan*/) {
  Rows rows{{"ID", "STATE", "REPOS", "TAGS", "BLOBS", "NEW", "BYTES", "TOOK", "VERIFIED", "DRILL"}};
  std::string notes;
  for (const backup::ListedBackup& one : result.backups) {
    rows.push_back({printable(one.id), one.state, number(one.repositories), number(one.tags), number(one.blobs),
                    number(one.new_blobs), size(one.total_bytes), took(one), one.verified_at.value_or("never"),
                    one.drilled_at.value_or("never")});
    for (const std::string& backend : one.depends_on.value_or(std::vector<std::string>()))
      notes += fmt::format("Backup {} depends on {}.\n", printable(one.id), printable(backend));
  }
  return format_table(rows) + notes;
}

std::string text(const backup::CreateResult& result, bool is_plan) {
  if (is_plan)
    return fmt::format("Would copy {} of {} ({}) to {}.\n", number(result.new_blobs), count(result.blobs, "blob"),
                       size(result.new_bytes), printable(result.location));
  return fmt::format(
      "Backup {} in {}: {} {}, {}, {} ({}).\nCopied {} ({}) in {}.\n"
      "Keep separately: ca.key, agents-ca, node.yaml, the htpasswd file, AUTH_SECRET and audit logs.\n",
      result.id, printable(result.location), number(result.repositories),
      result.repositories == 1U ? "repository" : "repositories", count(result.tags, "tag"), count(result.blobs, "blob"),
      size(result.total_bytes), count(result.new_blobs, "blob"), size(result.new_bytes), took(result));
}

std::string text(const backup::VerifyResult& result, bool /*is_plan*/) {
  return fmt::format("Backup {} is intact: found {} and hashed {} ({}).\n", printable(result.id),
                     count(result.blobs, "blob"), result.hashed_blobs, size(result.hashed_bytes));
}

std::string text(const backup::PruneResult& result, bool is_plan) {
  return fmt::format("{} {} and {} ({}), keeping {}.\n", is_plan ? "Would delete" : "Deleted",
                     count(result.deleted_backups, "backup"), count(result.deleted_blobs, "blob"),
                     size(result.deleted_bytes), count(result.kept_backups, "backup"));
}

std::string text(const backup::RestoreResult& result, bool is_plan) {
  const std::string tags = count(result.tags, "tag"), manifests = count(result.manifests, "manifest");
  if (result.pulled_bytes)
    return fmt::format("Backup {} passed: restored and pulled {} and {} ({}).\n", printable(result.id), tags, manifests,
                       size(result.pulled_bytes));
  std::string out = fmt::format("{} {}, {} and {} ({}) from {} into cluster {}.\n",
                                is_plan ? "Would restore" : "Restored", tags, manifests, count(result.blobs, "blob"),
                                size(result.copied_bytes), printable(result.id), printable(result.cluster));
  if (result.overwritten != 0) out += fmt::format("This overwrites {}.\n", count(result.overwritten, "tag"));
  if (result.conflicts != 0)
    out += fmt::format("Skipped {}; --overwrite moves unprotected ones.\n", count(result.conflicts, "tag"));
  if (is_plan || (!result.full && !result.recovery)) return out;
  out += "Garbage collection, retention, write-back, replication and webhooks are paused.";
  if (!result.full) return out + " Next, for the other repositories: kraken backup restore\n";
  return out + (result.rehearsal ? std::string("\n") + kRehearsal : " Next: kraken backup resume\n");
}

std::string text(const backup::ResumeResult& result, bool is_plan) {
  if (!result.was_paused) return "Nothing is paused.\n";
  const auto out =
      fmt::format("Backends and remotes differ in {} and lack {}", count(result.different, "tag"), result.missing);
  if (result.rehearsal) return out + ". The pause continues.\n" + kRehearsal;
  return out + ", which will be sent.\n" +
         (is_plan ? "" : "Garbage collection, retention, write-back, replication and webhooks have resumed.\n");
}

std::string text(const backup::RepairResult& result, bool is_plan) {
  auto out = fmt::format("Refilled {}, which leaves {} without a copy.\n", count(result.refilled_blobs, "blob"),
                         result.lost_blobs);
  if (result.collection == "resumed") out += "References are rebuilt. Garbage collection and retention are on again.\n";
  if (result.collection == "suspended") out += "Garbage collection and retention are still suspended.\n";
  if (result.lost_blobs != 0 && !is_plan)
    out += "Try --from-agents, or push or delete the affected images. Then run `kraken repair images` again.\n";
  return out;
}

std::string text(const backup::ScrubResult& result, bool is_plan) {
  if (is_plan) return "Would start a scrub on every node.\n";
  return fmt::format("Hashed {} on {}, and replaced {}.\n", count(result.files, "file"), count(result.nodes, "node"),
                     count(result.corrupt_copies, "corrupt file"));
}

std::string text(const backup::CancelResult& result, bool /*is_plan*/) {
  return fmt::format("Stopped `{}` on {}.\n", result.operation, result.node);
}

template <class T>
Result<std::string> text_of(std::string_view line, bool is_plan) {
  KR_TRY(const T result, parse_message<T>(line));
  return text(result, is_plan);
}

}  // namespace
}  // namespace backup_results

Result<std::string> backup_result_text(std::string_view operation, std::string_view line, bool is_plan) {
  using backup_results::text_of;
  if (operation == "ls") return text_of<backup::ListResult>(line, is_plan);
  if (operation == "create") return text_of<backup::CreateResult>(line, is_plan);
  if (operation == "verify") return text_of<backup::VerifyResult>(line, is_plan);
  if (operation == "prune") return text_of<backup::PruneResult>(line, is_plan);
  if (operation == "resume") return text_of<backup::ResumeResult>(line, is_plan);
  if (operation == "repair") return text_of<backup::RepairResult>(line, is_plan);
  if (operation == "scrub") return text_of<backup::ScrubResult>(line, is_plan);
  if (operation == "cancel") return text_of<backup::CancelResult>(line, is_plan);
  return text_of<backup::RestoreResult>(line, is_plan);  // also of a drill
}

}  // namespace kraken::tools
