// kraken gc: what no manifest needs any more, and why a blob is still there.

#include <CLI/CLI.hpp>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "src/api/messages/upkeep.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/confirm.h"
#include "tools/image_names.h"
#include "tools/job_follower.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

struct Words {
  std::string digest;
  bool dry_run = false;
  std::string pattern;
  bool yes = false;
  bool untagged = false;
};

std::string plural(std::uint64_t count, std::string_view what) {
  return fmt::format("{} {}{}", count, what, count == 1 ? "" : "s");
}

std::string count_of(std::uint64_t blobs, std::uint64_t bytes) {
  return plural(blobs, "blob") + ", " + human_bytes(static_cast<double>(bytes));
}

std::string line_of(const admin::GarbageSum& sum, std::string_view next) {
  if (!sum.next_s) return "none";
  return fmt::format("{}; the first {} in {}", count_of(sum.blobs, sum.bytes), next, human_duration(*sum.next_s));
}

int show_status(const Words& /*words*/, const AdminSession& cluster) {
  const auto status = cluster.call(api::kUpkeep.gc_status());
  if (!status) return report(status.error(), "gc status");
  if (cluster.output == Output::kJson) {
    fmt::print("{}\n", message_text(*status, 2));
    return kExitOk;
  }
  const std::string off = status->off;
  fmt::print("Garbage collection: {}\n", off.empty() ? "on" : "off, " + off);
  fmt::print("Unreferenced: {}\n", line_of(status->waiting, "is marked"));
  fmt::print("Marked for deletion: {}\n", line_of(status->condemned, "is deleted"));
  fmt::print("Unreferenced blobs are marked after {} and deleted {} later, unless a push checks or references them.\n",
             human_duration(status->hold_s), human_duration(status->grace_s));
  const auto shards = status->shards;
  const auto done = status->shards_looked_through;
  if (done < shards) fmt::print("Stored data is being scanned and counted: {} of {} shards are done.\n", done, shards);
  return kExitOk;
}

std::string list_of(const admin::Strings& names) { return fmt::to_string(fmt::join(names, ", ")); }

/// Who holds it, a line each.
std::string needs_of(const admin::BlobExplanation& blob) {
  std::string text;
  for (const admin::BlobReference& need : blob.needed_by) {
    const bool is_itself = need.manifest == blob.digest;
    text += fmt::format("  {} {}@{}", is_itself ? "is the manifest" : "referenced by", need.repository, need.manifest);
    if (!need.tags.empty()) text += ", tagged " + list_of(need.tags);
    if (!need.indexes.empty()) text += ", listed by " + list_of(need.indexes);
    if (need.tags.empty() && need.indexes.empty()) text += ", untagged";
    text += '\n';
  }
  return text + (blob.more ? "  and more\n" : "");
}

std::string fate_of(const admin::BlobExplanation& blob) {
  if (!blob.needed_by.empty()) return "The blob is kept while a manifest references it.";
  if (blob.kept)
    return "The blob is unreferenced but kept, because it came from a backend or the origin API without a repository.";
  if (!blob.goes_in_s)
    return "The blob is unreferenced but kept, because its shard has not been scanned yet or garbage collection is "
           "off; see `kraken gc status`.";
  const std::string left = human_duration(*blob.goes_in_s);
  return fmt::format("The blob is unreferenced and will be deleted in {}, unless a push checks or references it.",
                     left);
}

int explain(const Words& words, const AdminSession& cluster) {
  const auto blob = cluster.call(api::kUpkeep.gc_explain({words.digest}));
  if (!blob) return report(blob.error(), "gc explain");
  if (cluster.output == Output::kJson) {
    fmt::print("{}\n", message_text(*blob, 2));
    return kExitOk;
  }
  fmt::print("{}: {}, {}\n", blob->digest, blob->state, human_bytes(static_cast<double>(blob->bytes)));
  fmt::print("  on {}\n", blob->holders.empty() ? "no node's disk" : list_of(blob->holders));
  if (!blob->backends.empty()) fmt::print("  in backend {}\n", list_of(blob->backends));
  if (!blob->deleted_from.empty()) fmt::print("  deleted from {}\n", list_of(blob->deleted_from));
  const double pushed = blob->pushed_until_s;
  if (pushed > 0) fmt::print("  protected by a recent push for another {}\n", human_duration(pushed));
  fmt::print("{}{}\n", needs_of(*blob), fate_of(*blob));
  return kExitOk;
}

/// Follows a job that collects garbage, and returns its totals.
Result<admin::GcLine> follow_collection(const AdminSession& cluster, const api::Call<api::JobOutput>& start,
                                        bool prints_lines) {
  Result<admin::GcLine> sum;
  const auto take = [&](const json& fields) {
    if (fields.contains("blobs")) {
      sum = parse_message<admin::GcLine>(fields.dump());
    } else if (!prints_lines) {
      return;
    } else if (cluster.output == Output::kJson) {
      fmt::print("{}\n", fields.dump());
    } else if (fields.contains("manifest")) {
      fmt::print("{}@{}, {}\n", fields.value("repository", ""), fields.value("manifest", ""),
                 fields.value("state", ""));
    } else {
      fmt::print("{}, {}\n", fields.value("digest", ""), human_bytes(fields.value("bytes", 0.0)));
    }
    flush_output();
  };
  KR_CHECK(follow_job(cluster, start, "blobs", take));
  return sum;
}

int collect(const Words& words, const api::Call<api::JobOutput>& start, const AdminSession& cluster) {
  const auto sum = follow_collection(cluster, start, true);
  if (!sum) return report(sum.error(), "gc");
  if (cluster.output == Output::kJson) return kExitOk;
  if (sum->manifests > 0) fmt::print("{} deleted\n", plural(sum->manifests, "untagged manifest"));
  if (sum->untagged > 0) fmt::print("{} would be deleted\n", plural(sum->untagged, "untagged image"));
  if (sum->deleted > 0) fmt::print("{} could no longer be undeleted\n", plural(sum->deleted, "deleted image"));
  fmt::print("{} {}\n", count_of(sum->blobs, sum->bytes), words.dry_run ? "would be deleted" : "deleted");
  if (const auto condemned = sum->condemned; condemned > 0)
    fmt::print("{} more {} marked for deletion after the grace period\n", condemned,
               words.dry_run ? "would be" : "were");
  return kExitOk;
}

int run(const Words& words, const AdminSession& cluster) {
  return collect(words, api::kUpkeep.gc({words.dry_run}), cluster);
}

Result<bool> confirm_freeing(const api::Upkeep::Free& request, const AdminSession& cluster) {
  KR_TRY(const admin::GcLine plan, follow_collection(cluster, api::kUpkeep.gc_plan_free(request), false));
  if (request.untagged)
    fmt::print(stderr, "{} will be deleted, even if pulled by digest.\n", plural(plan.untagged, "untagged image"));
  fmt::print(stderr, "{} can then no longer be undeleted, and running pushes to {} may fail.\n",
             plural(plan.deleted, "deleted image"), with_pod_names(request.repositories));
  return confirm("Permanently delete " + count_of(plan.blobs, plan.bytes) + "?");
}

int free_space(const Words& words, const AdminSession& cluster) {
  const api::Upkeep::Free request{words.pattern, words.untagged};
  if (words.dry_run) return collect(words, api::kUpkeep.gc_plan_free(request), cluster);
  const Result<bool> answer = words.yes ? Result<bool>(true) : confirm_freeing(request, cluster);
  if (!answer) return report(answer.error(), "gc free");
  if (!*answer) return report(Error{Code::kConflict, "nothing was deleted"});
  return collect(words, api::kUpkeep.gc_free(request), cluster);
}

}  // namespace

void add_gc(CLI::App& app, Invocation& invocation) {
  CLI::App* gc = add_command(app, "gc", "Inspect and run garbage collection", kStorageGroup);
  gc->require_subcommand(1);
  auto words = std::make_shared<Words>();
  const auto add = [&](const char* verb, const char* help, auto handler) {
    CLI::App* command = add_admin_command(*gc, invocation, verb, help, [words, handler](AdminSession& cluster) {
      cluster.timeout = std::chrono::minutes(5);  // a million blobs may wait
      return handler(*words, cluster);
    });
    return command;
  };
  add("status", "Show unreferenced blobs and when they will be deleted", show_status)
      ->footer("Examples:\n  kraken gc status --host 10.0.0.1");

  CLI::App* ran = add("run", "Run garbage collection now; nodes also run it automatically", run);
  ran->add_flag("--dry-run", words->dry_run, "List what would be deleted without deleting it");
  ran->footer(
      "Examples:\n"
      "  kraken gc run --dry-run\n\n"
      "The `gc.hold` and `gc.grace` periods still apply.");

  CLI::App* freed = add("free", "Free the space of deleted images now, giving up undelete", free_space);
  freed->add_option("pattern", words->pattern, "Repository or pattern; blobs that another repository has are kept")
      ->type_name(kImageName)
      ->required();
  freed->add_flag("--dry-run", words->dry_run, "List what would be deleted without deleting it");
  freed->add_flag("--yes", words->yes, "Skip the confirmation prompt");
  freed->add_flag("--untagged", words->untagged, "First delete the images that have no tag");
  freed->footer("Examples:\n  kraken gc free team-b/ci\n  kraken gc free --untagged --dry-run 'team-a/**'");

  CLI::App* explained = add("explain", "Show what references a blob and when it will be deleted", explain);
  explained
      ->add_option("digest", words->digest,
                   "Digest of a layer, image configuration or manifest: sha256:... or sha512:...")
      ->required();
  explained->footer("Examples:\n  kraken gc explain sha256:4a3f...");
}

}  // namespace kraken::tools
