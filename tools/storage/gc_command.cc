// kraken gc: what no manifest needs any more, and why a blob is still there.

#include "src/api/messages/upkeep.h"
#include "src/base/json_fields.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/confirm.h"
#include "tools/image_names.h"
#include "tools/job_follower.h"

namespace kraken::tools {
namespace {

constexpr Duration kCollectionTimeout = std::chrono::minutes(5);  // A million blobs may wait.

struct CollectArguments {
  bool dry_run = false;

  void declare(Options& options) {
    options.add("--dry-run", dry_run, "List what would be deleted without deleting it");
  }
};

struct FreeArguments {
  std::string pattern;
  bool dry_run = false, yes = false, untagged = false;

  void declare(Options& options) {
    options.add("pattern", pattern, arg::kImage, "Repository or pattern; blobs that another repository has are kept")
        .required();
    options.add("--dry-run", dry_run, "List what would be deleted without deleting it");
    options.add("--yes", yes, "Skip the confirmation prompt");
    options.add("--untagged", untagged, "First delete the images that have no tag");
  }
};

struct ExplainBlobArguments {
  std::string digest;

  void declare(Options& options) {
    options
        .add("digest", digest, arg::kText,
             "Digest of a layer, image configuration or manifest: sha256:... or sha512:...")
        .required();
  }
};

std::string count_of(std::uint64_t blobs, std::uint64_t bytes) {
  return plural(blobs, "blob") + ", " + human_bytes(static_cast<double>(bytes));
}

std::string line_of(const admin::GarbageSum& sum, std::string_view next) {
  if (!sum.next_s) return "none";
  return fmt::format("{}; the first {} in {}", count_of(sum.blobs, sum.bytes), next, human_duration(*sum.next_s));
}

Outcome show_garbage(AdminSession& cluster) {
  cluster.timeout = kCollectionTimeout;
  const auto status = cluster.call(api::kUpkeep.gc_status());
  if (!status) return failure(status.error(), "gc status");
  std::string text;
  const std::string off = status->off;
  append_to(text, "Garbage collection: {}\n", off.empty() ? "on" : "off, " + off);
  append_to(text, "Unreferenced: {}\n", line_of(status->waiting, "is marked"));
  append_to(text, "Marked for deletion: {}\n", line_of(status->condemned, "is deleted"));
  append_to(text,
            "Unreferenced blobs are marked after {} and deleted {} later, unless a push checks or references them.\n",
            human_duration(status->hold_s), human_duration(status->grace_s));
  const auto shards = status->shards;
  const auto done = status->shards_looked_through;
  if (done < shards)
    append_to(text, "Stored data is being scanned and counted: {} of {} shards are done.\n", done, shards);
  return value_of(*status, text);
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

Outcome explain_blob(const ExplainBlobArguments& arguments, AdminSession& cluster) {
  cluster.timeout = kCollectionTimeout;
  const auto blob = cluster.call(api::kUpkeep.gc_explain({arguments.digest}));
  if (!blob) return failure(blob.error(), "gc explain");
  std::string text;
  append_to(text, "{}: {}, {}\n", blob->digest, blob->state, human_bytes(static_cast<double>(blob->bytes)));
  append_to(text, "  on {}\n", blob->holders.empty() ? "no node's disk" : list_of(blob->holders));
  if (!blob->backends.empty()) append_to(text, "  in backend {}\n", list_of(blob->backends));
  if (!blob->deleted_from.empty()) append_to(text, "  deleted from {}\n", list_of(blob->deleted_from));
  const double pushed = blob->pushed_until_s;
  if (pushed > 0) append_to(text, "  protected by a recent push for another {}\n", human_duration(pushed));
  append_to(text, "{}{}\n", needs_of(*blob), fate_of(*blob));
  return value_of(*blob, text);
}

/// A line of a job that collects garbage names a manifest or a blob.
struct CollectedItem {
  std::string repository{}, manifest{}, state{}, digest{};
  double bytes = 0;
  void fields(this auto& s, auto each) { KR_SPARSE(repository, manifest, state, digest, bytes) }
};

std::string collected_text(const CollectedItem& item) {
  if (item.manifest.empty()) return fmt::format("{}, {}\n", item.digest, human_bytes(item.bytes));
  return fmt::format("{}@{}, {}\n", item.repository, item.manifest, item.state);
}

/// Returns the totals. Without `out`, the items are not printed.
Result<admin::GcLine> follow_collection(const AdminSession& cluster, const api::Call<api::JobOutput>& start,
                                        Printer* out) {
  const auto print_item = [out](const std::string& line) {
    if (out != nullptr) out->emit(job_line(line, collected_text));
    flush_output();
  };
  KR_TRY(const std::string totals, follow_job(cluster, start, "blobs", print_item));
  return parse_message<admin::GcLine>(totals);
}

std::string uploads_of(const admin::GcLine& plan) {
  return plural(plan.uploads, "upload") + " through Uber Kraken's API that no manifest references";
}

Outcome collect_garbage(const api::Call<api::JobOutput>& start, bool is_plan, const AdminSession& cluster,
                        Printer& out) {
  const auto sum = follow_collection(cluster, start, &out);
  if (!sum) return failure(sum.error(), "gc");
  std::string text;
  if (sum->manifests > 0) append_to(text, "{} deleted\n", plural(sum->manifests, "untagged manifest"));
  if (sum->untagged > 0) append_to(text, "{} would be deleted\n", plural(sum->untagged, "untagged image"));
  if (sum->uploads > 0) append_to(text, "{} would be deleted\n", uploads_of(*sum));
  if (sum->deleted > 0) append_to(text, "{} could no longer be undeleted\n", plural(sum->deleted, "deleted image"));
  append_to(text, "{} {}\n", count_of(sum->blobs, sum->bytes), is_plan ? "would be deleted" : "deleted");
  if (sum->condemned > 0)
    append_to(text, "{} more {} marked for deletion after the grace period\n", sum->condemned,
              is_plan ? "would be" : "were");
  return only_as_text(text);
}

Outcome run_collection(const CollectArguments& arguments, const AdminSession& cluster, Printer& out) {
  return collect_garbage(api::kUpkeep.gc({arguments.dry_run}), arguments.dry_run, cluster, out);
}

Result<bool> confirm_freeing(const api::Upkeep::Free& request, const AdminSession& cluster) {
  KR_TRY(const admin::GcLine plan, follow_collection(cluster, api::kUpkeep.gc_plan_free(request), nullptr));
  if (request.untagged)
    fmt::print(stderr, "{} will be deleted, even if pulled by digest.\n", plural(plan.untagged, "untagged image"));
  if (plan.uploads > 0) fmt::print(stderr, "{} will be deleted.\n", uploads_of(plan));
  fmt::print(stderr, "{} can then no longer be undeleted, and running pushes to {} may fail.\n",
             plural(plan.deleted, "deleted image"), pod_name(request.repositories));
  return confirm("Permanently delete " + count_of(plan.blobs, plan.bytes) + "?");
}

Outcome free_space(const FreeArguments& arguments, const AdminSession& cluster, Printer& out) {
  const api::Upkeep::Free request{arguments.pattern, arguments.untagged};
  if (!arguments.dry_run && !arguments.yes) {
    const Result<bool> answer = confirm_freeing(request, cluster);
    if (!answer) return failure(answer.error(), "gc free");
    if (!*answer) return failure({Code::kConflict, "nothing was deleted"});
  }
  return collect_garbage(arguments.dry_run ? api::kUpkeep.gc_plan_free(request) : api::kUpkeep.gc_free(request),
                         arguments.dry_run, cluster, out);
}

}  // namespace

Commands gc_commands() {
  return {
      command_group("gc", "Inspect and run garbage collection"),
      command<show_garbage>("gc status", "Show unreferenced blobs and when they will be deleted",
                            "Examples:\n  kraken gc status --host 10.0.0.1"),
      command<run_collection, CollectArguments>("gc run", "Run garbage collection now; nodes also run it automatically",
                                                "Examples:\n  kraken gc run --dry-run\n\n"
                                                "The `gc.hold` and `gc.grace` periods still apply."),
      command<free_space, FreeArguments>(
          "gc free", "Free the space of deleted images now, giving up undelete",
          "Examples:\n  kraken gc free team-b/ci\n"
          "  kraken gc free --untagged --dry-run 'team-a/**'\n\n"
          "It also deletes uploads through Uber Kraken's API that no manifest references."),
      command<explain_blob, ExplainBlobArguments>("gc explain",
                                                  "Show what references a blob and when it will be deleted",
                                                  "Examples:\n  kraken gc explain sha256:4a3f...")};
}

}  // namespace kraken::tools
