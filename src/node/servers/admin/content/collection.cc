#include "src/node/servers/admin/content/collection.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/request_info.h"
#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/api/messages/upkeep.h"
#include "src/net/parallel.h"
#include "src/node/blobs/upkeep/collector.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/pages.h"
#include "src/node/migrations/migrations.h"
#include "src/node/upkeep/free_plan.h"
#include "src/node/upkeep/garbage_run.h"
#include "src/node/upkeep/untagged.h"

namespace kraken::admin {
namespace {

using metadata::BlobState;
using metadata::ShardId;
using metadata::state::ListUnneeded;

constexpr std::size_t kShardsAtOnce = 16;
constexpr std::size_t kNeedsAtOnce = 16;

double seconds(Duration time) { return std::chrono::duration<double>(time).count(); }

/// Returns what prevents collection, apart from pauses. It is empty if nothing does.
std::string why_impossible(const CollectionDeps& deps) {
  if (const auto serving = deps.metadata->may_propose(); !serving) return serving.error().detail;
  if (deps.metadata->references_lost())
    return "the cluster was recovered from quorum loss, so blob references may be missing; run `kraken repair images`";
  if (deps.is_disabled) return "gc.disabled is set";
  return "";
}

/// It is empty while collection goes on.
std::string why_off(const CollectionDeps& deps) {
  const std::string why = why_impossible(deps);
  return why.empty() ? std::string(deps.metadata->pauses().deletion) : why;
}

net::Task<GcStatus> sums_of(metadata::Client* metadata, ShardId shard) {
  GcStatus sums;
  KR_CO_TRY(const bool is_migrated, co_await migrations::is_migrated(*metadata, shard));
  sums.shards_looked_through = is_migrated ? 1 : 0;
  for (metadata::Pages pages(*metadata, shard, ListUnneeded(), metadata::Read::kLocal); pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const auto& blob : page.blobs) {
      const Duration left = std::max((blob.task ? blob.task->due : page.now) - page.now, Duration::zero());
      const bool is_condemned = blob.state == BlobState::kCondemned;
      (is_condemned ? sums.condemned : sums.waiting).add({.blobs = 1, .bytes = blob.size, .next_s = seconds(left)});
    }
  }
  co_return sums;
}

net::Task<GcStatus> status(const CollectionDeps& deps) {
  const auto& options = deps.metadata->options();
  GcStatus all{why_off(deps), seconds(options.hold), seconds(options.grace)};
  std::vector<net::Task<GcStatus>> questions;
  const auto& shards = deps.metadata->shards();
  for (std::uint32_t i = 0; i < shards.count(); ++i) questions.push_back(sums_of(deps.metadata, shards.at(i)));
  auto answers = co_await net::parallel(std::move(questions), kShardsAtOnce);
  for (const auto& answer : answers) {
    if (!answer) co_return std::unexpected(answer.error());
    all.waiting.add(answer->waiting);
    all.condemned.add(answer->condemned);
    all.shards_looked_through += answer->shards_looked_through;
  }
  all.shards = shards.count();
  co_return all;
}

net::Task<BlobReference> needed_by(metadata::Client* metadata, metadata::state::RefName ref) {
  KR_CO_TRY(const auto names, co_await metadata->manifests.get_names(ref.repository, ref.manifest));
  BlobReference out{ref.repository.str(), ref.manifest.str()};
  for (const TagName& tag : names.tags) out.tags.push_back(tag.str());
  for (const Digest& index : names.indexes) out.indexes.push_back(index.str());
  co_return out;
}

net::Task<BlobExplanation> explain(const CollectionDeps& deps, api::ByDigest request) {
  KR_CO_TRY(DigestName name, DigestName::parse(request.digest));
  KR_CO_TRY(const Digest digest, co_await metadata::content_of(*deps.metadata, std::move(name)));
  KR_CO_TRY(const auto needs, co_await deps.metadata->blobs.get_needs(digest));
  if (!needs.row) co_return fail(Code::kNotFound, "blob {} not found\n", digest);
  BlobExplanation out{digest.str(), std::string(metadata::state::name(needs.row->state)), needs.row->size};
  for (const auto& holder : needs.row->holders) out.holders.push_back(holder.label);
  for (const std::string& backend : needs.row->backends)
    out.backends.push_back(backend.substr(backend.starts_with('~') ? 1 : 0));
  for (const Repository& repository : needs.gone) out.deleted_from.push_back(repository.str());

  std::vector<net::Task<BlobReference>> questions;
  for (const auto& ref : needs.refs) questions.push_back(needed_by(deps.metadata, ref));
  auto answers = co_await net::parallel(std::move(questions), kNeedsAtOnce);
  for (auto& answer : answers) {
    if (!answer) co_return std::unexpected(std::move(answer).error());
    out.needed_by.push_back(*std::move(answer));
  }
  out.more = needs.refs.size() >= metadata::state::kNeedsShown;

  Duration pushed{};
  for (const auto& mark : needs.marks) pushed = std::max(pushed, mark.row.deadline - needs.now);
  out.pushed_until_s = seconds(pushed);
  const auto collection = needs.collection.value_or(metadata::state::CollectionRow{});
  out.kept = needs.refs.empty() && collection.is_kept;
  const bool may_go = needs.refs.empty() && !collection.is_kept && collection.task && why_off(deps).empty();
  if (may_go) {
    const Duration looked_at = std::max(std::max(collection.task->due - needs.now, pushed), Duration::zero());
    const bool is_condemned = needs.row->state == BlobState::kCondemned;
    out.goes_in_s = seconds(looked_at + (is_condemned ? Duration::zero() : deps.metadata->options().grace));
  }
  co_return out;
}

net::Task<void> report_page(jobs::Run& run, std::vector<upkeep::DueGarbage> due) {
  for (const upkeep::DueGarbage& one : due) {
    ++run.record.counts[one.goes ? "blobs" : "condemned"];
    if (!one.goes) continue;
    run.record.counts["bytes"] += one.bytes;
    std::ignore = co_await run.emit({{"digest", one.task.row.digest.str()}, {"bytes", one.bytes}});
  }
  co_return run.check();  // only now, so that all deletions are reported
}

net::Task<void> collect_one(CollectionDeps deps, std::optional<Duration> grace, metadata::state::Task task) {
  if (const std::string_view paused = deps.metadata->pauses().deletion; !paused.empty())
    co_return fail(Code::kUnavailable, "garbage collection has stopped: {}", paused);
  co_return co_await deps.blobs->collector.collect({std::move(task)}, grace);
}

net::Task<void> run_page(CollectionDeps deps, jobs::Run& run, std::vector<upkeep::DueGarbage> due) {
  if (!run.record.dry_run) {
    KR_CO_TRY(due, co_await upkeep::collect_now(*deps.metadata, std::bind_front(collect_one, deps, std::nullopt),
                                                std::move(due)));
  }
  co_return co_await report_page(run, std::move(due));
}

net::Task<void> run_shard(CollectionDeps deps, jobs::Run& run, ShardId shard) {
  if (!run.record.dry_run) KR_CO_CHECK(co_await upkeep::apply_hold(*deps.metadata, shard));
  co_return co_await upkeep::each_due(*deps.metadata, shard, std::bind_front(run_page, deps, std::ref(run)));
}

using RepositoryJob = std::function<net::Task<void>(jobs::Run&, Repository)>;

/// The matching ones with pushed images.
net::Task<void> each_repository(metadata::Client& client, RepositoryPattern pattern, RepositoryJob job, jobs::Run& run,
                                ShardId shard) {
  for (metadata::Pages pages(client, shard, metadata::state::ListUsages{""}, metadata::Read::kLinearizable);
       pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const auto& [repository, usage] : page.usages)
      if (pattern.matches(repository) && usage.bytes > 0) KR_CO_CHECK(co_await job(run, repository));
  }
  co_return Result<>();
}

/// The first steps of `gc free`. An empty `untagged` leaves the untagged images alone.
net::Task<void> release_blobs(metadata::Client& client, RepositoryPattern pattern, RepositoryJob untagged,
                              jobs::Run& run) {
  if (untagged)
    KR_CO_CHECK(co_await run.each_shard(client.shards(),
                                        std::bind_front(each_repository, std::ref(client), pattern, untagged)));
  co_return co_await run.each_shard(client.shards(),
                                    [&](jobs::Run&, ShardId shard) { return upkeep::await_released(client, shard); });
}

net::Task<void> delete_untagged(catalog::Catalog& catalog, jobs::Run& run, Repository repository) {
  return upkeep::delete_untagged(catalog, std::move(repository), [&run](const Digest&) {
    ++run.record.counts["manifests"];
    return run.check();
  });
}

net::Task<void> free_space(CollectionDeps deps, RepositoryPattern pattern, bool with_untagged, jobs::Run& run) {
  metadata::Client& client = *deps.metadata;
  RepositoryJob untagged;
  if (with_untagged) untagged = std::bind_front(delete_untagged, std::ref(*deps.catalog));
  KR_CO_CHECK(co_await release_blobs(client, pattern, std::move(untagged), run));
  co_return co_await run.each_shard(client.shards(), [&](jobs::Run&, ShardId shard) {
    return upkeep::free_now(client, shard, pattern, std::bind_front(collect_one, deps, Duration()),
                            std::bind_front(report_page, std::ref(run)));
  });
}

/// `state` is "untagged" or "deleted".
net::Task<void> report_image(jobs::Run& run, Repository repository, Digest manifest, std::string state) {
  ++run.record.counts[state];
  const nlohmann::ordered_json line{{"repository", repository.str()}, {"manifest", manifest.str()}, {"state", state}};
  co_return co_await run.emit(line);
}

net::Task<void> plan_untagged(upkeep::FreePlan& plan, jobs::Run& run, Repository repository) {
  KR_CO_TRY(const auto images, co_await plan.add_untagged(repository));
  for (const Digest& image : images) KR_CO_CHECK(co_await report_image(run, repository, image, "untagged"));
  co_return run.check();
}

net::Task<void> report_uploads(jobs::Run& run, std::vector<upkeep::DueGarbage> uploads) {
  if (!uploads.empty()) run.record.counts["uploads"] += uploads.size();
  return report_page(run, std::move(uploads));
}

net::Task<void> plan_freeing(CollectionDeps deps, RepositoryPattern pattern, bool with_untagged, jobs::Run& run) {
  metadata::Client& client = *deps.metadata;
  upkeep::FreePlan plan(client, pattern);
  RepositoryJob untagged;
  if (with_untagged) untagged = std::bind_front(plan_untagged, std::ref(plan));
  KR_CO_CHECK(co_await release_blobs(client, pattern, std::move(untagged), run));
  KR_CO_CHECK(co_await run.each_shard(client.shards(), [&](jobs::Run&, ShardId shard) {
    return plan.each_upload(shard, std::bind_front(report_uploads, std::ref(run)));
  }));
  KR_CO_CHECK(co_await run.each_shard(client.shards(), [&](jobs::Run&, ShardId shard) {
    return plan.each_blob(shard, std::bind_front(report_page, std::ref(run)));
  }));
  KR_CO_TRY(const auto images, co_await plan.deleted_images());
  for (const auto& image : images) KR_CO_CHECK(co_await report_image(run, image.repository, image.manifest, "deleted"));
  co_return Result<>();
}

net::Task<void> start_freeing(const CollectionDeps& deps, http::Exchange& exchange, api::Upkeep::Free request) {
  const std::string& text = request.repositories;
  KR_CO_TRY(const auto pattern, RepositoryPattern::parse(text));
  KR_CO_CHECK(http::check_admin(exchange.request(), text));
  if (const std::string off = why_off(deps); !off.empty()) co_return fail(Code::kUnsupported, "{}", off);
  const jobs::Record record{.kind = jobs::kFreeing,
                            .subject = text,
                            .dry_run = request.dry_run || exchange.request().is_read(),
                            .counts = {{"blobs", 0}, {"bytes", 0}, {"condemned", 0}}};
  co_return co_await jobs::serve(
      exchange, *deps.runner, record,
      std::bind_front(record.dry_run ? plan_freeing : free_space, deps, pattern, request.untagged));
}

net::Task<void> run_all(const CollectionDeps& deps, http::Exchange& exchange, api::DryRun request) {
  const std::string off = why_off(deps);
  const bool resumes = why_impossible(deps).empty() && deps.metadata->pauses().awaits_gc_run;
  if (!off.empty() && !resumes) co_return fail(Code::kUnsupported, "{}", off);
  if (resumes && !request.dry_run) KR_CO_CHECK(co_await migrations::resume_deletion(*deps.metadata, *deps.settings));
  const jobs::Record record{
      .kind = "gc", .dry_run = request.dry_run, .counts = {{"blobs", 0}, {"bytes", 0}, {"condemned", 0}}};
  co_return co_await jobs::serve(exchange, *deps.runner, record, [deps](jobs::Run& run) {
    return run.each_shard(deps.metadata->shards(), std::bind_front(run_shard, deps));
  });
}

}  // namespace

void add_collection_routes(http::Router& router, CollectionDeps deps) {
  const api::Binder serve(router, deps);
  serve(api::kUpkeep.gc_status, status);
  serve(api::kUpkeep.gc, run_all);
  serve(api::kUpkeep.gc_free, start_freeing);
  serve(api::kUpkeep.gc_plan_free, start_freeing);
  serve(api::kUpkeep.gc_explain, explain);
}

}  // namespace kraken::admin
