#include "src/admin/collection.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/metadata/aliases.h"
#include "src/metadata/client_ask.h"
#include "src/net/parallel.h"
#include "src/tasks/garbage_run.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;
using metadata::BlobState;
using metadata::ShardId;
using metadata::state::ListUnneeded;

constexpr std::size_t kShardsAtOnce = 16;
constexpr std::size_t kNeedsAtOnce = 16;

double seconds(Duration time) { return std::chrono::duration<double>(time).count(); }

/// Empty: it goes on.
std::string why_off(const CollectionDeps& deps) {
  if (!deps.metadata->collects()) return "it requires cluster version 2; run `kraken rollout finish`";
  if (deps.metadata->references_lost())
    return "the cluster was recovered from quorum loss, so blob references may be missing; run `kraken repair images`";
  if (deps.metadata->pauses().deletion) return "it is paused by a backup or restore; see `kraken status`";
  if (deps.is_disabled) return "gc.disabled is set";
  return {};
}

struct Sum {
  std::uint64_t blobs = 0;
  std::uint64_t bytes = 0;
  std::optional<Duration> next;
  void add(const Sum& other) {
    blobs += other.blobs;
    bytes += other.bytes;
    if (other.next) next = std::min(next.value_or(Duration::max()), *other.next);
  }
};
struct Sums {
  Sum waiting;
  Sum condemned;
  bool is_looked_through = false;  // for what version 1 left behind
};

json json_of(const Sum& sum) {
  return {{"blobs", sum.blobs}, {"bytes", sum.bytes}, {"next_s", sum.next ? json(seconds(*sum.next)) : json()}};
}

net::Task<Sums> sums_of(metadata::Client* metadata, ShardId shard) {
  Sums sums;
  KR_CO_TRY(const auto walk, co_await ask(*metadata, shard, metadata::state::GetWalk{}, metadata::Read::kLocal));
  sums.is_looked_through = walk.row && walk.row->stage == metadata::state::WalkStage::kDone;
  ListUnneeded query{.enlisted = true, .after = std::nullopt};
  for (;;) {
    KR_CO_TRY(const auto page, co_await metadata->list_unneeded(shard, query));
    for (const auto& blob : page.blobs) {
      const Duration left = std::max((blob.task ? blob.task->due : page.now) - page.now, Duration::zero());
      const bool is_condemned = blob.state == BlobState::kCondemned;
      (is_condemned ? sums.condemned : sums.waiting).add({.blobs = 1, .bytes = blob.size, .next = left});
    }
    if (!page.last) co_return sums;
    query.after = page.last;
  }
}

net::Task<json> status(const CollectionDeps& deps) {
  Sums all;
  std::uint32_t looked_through = 0;
  std::vector<net::Task<Sums>> questions;
  const auto& shards = deps.metadata->shards();
  for (std::uint32_t i = 0; i < shards.count() && deps.metadata->collects(); ++i)
    questions.push_back(sums_of(deps.metadata, shards.at(i)));
  auto answers = co_await net::parallel(std::move(questions), kShardsAtOnce);
  for (const auto& answer : answers) {
    if (!answer) co_return std::unexpected(answer.error());
    all.waiting.add(answer->waiting);
    all.condemned.add(answer->condemned);
    looked_through += answer->is_looked_through ? 1 : 0;
  }
  const auto& options = deps.metadata->options();
  co_return json{{"off", why_off(deps)},
                 {"hold_s", seconds(options.hold)},
                 {"grace_s", seconds(options.grace)},
                 {"waiting", json_of(all.waiting)},
                 {"condemned", json_of(all.condemned)},
                 {"shards", shards.count()},
                 {"shards_looked_through", looked_through}};
}

/// A manifest that names the blob, and what names the manifest. No tag and no index: it can be pulled by its digest, or
/// its push goes on.
net::Task<json> needed_by(metadata::Client* metadata, metadata::state::RefName ref) {
  KR_CO_TRY(const auto names, co_await metadata->get_names(ref.repository, ref.manifest));
  json tags = json::array();
  for (const TagName& tag : names.tags) tags.push_back(tag.str());
  json indexes = json::array();
  for (const Digest& index : names.indexes) indexes.push_back(index.str());
  co_return json{{"repository", ref.repository.str()},
                 {"manifest", ref.manifest.str()},
                 {"tags", std::move(tags)},
                 {"indexes", std::move(indexes)}};
}

/// {"digest", "state", "bytes", "holders": [label], "backends": [name], "deleted_from": [repository],
///  "needed_by": [{"repository", "manifest", "tags", "indexes"}], "more": whether others need it too,
///  "pushed_until_s": a push of it holds it for so long, "kept": it stays though nothing names it,
///  "goes_in_s": at the earliest, null: it does not}
net::Task<json> explain(const CollectionDeps& deps, DigestName name) {
  if (!deps.metadata->collects()) co_return fail(Code::kUnsupported, "{}\n", why_off(deps));
  KR_CO_TRY(const Digest digest, co_await metadata::content_of(*deps.metadata, std::move(name)));
  KR_CO_TRY(const auto needs, co_await deps.metadata->get_needs(digest));
  if (!needs.row) co_return fail(Code::kNotFound, "blob {} not found\n", digest.str());
  json out{{"digest", digest.str()}, {"state", metadata::state::name(needs.row->state)}, {"bytes", needs.row->size}};
  out["holders"] = json::array();
  for (const auto& holder : needs.row->holders) out["holders"].push_back(holder.label);
  out["backends"] = json::array();
  for (const std::string& backend : needs.row->backends)
    out["backends"].push_back(backend.substr(backend.starts_with('~') ? 1 : 0));
  out["deleted_from"] = json::array();
  for (const Repository& repository : needs.gone) out["deleted_from"].push_back(repository.str());

  std::vector<net::Task<json>> questions;
  for (const auto& ref : needs.refs) questions.push_back(needed_by(deps.metadata, ref));
  auto answers = co_await net::parallel(std::move(questions), kNeedsAtOnce);
  out["needed_by"] = json::array();
  for (auto& answer : answers) {
    if (!answer) co_return std::unexpected(std::move(answer).error());
    out["needed_by"].push_back(*std::move(answer));
  }
  out["more"] = needs.refs.size() >= metadata::state::kNeedsShown;

  Duration pushed{};
  for (const auto& mark : needs.marks) pushed = std::max(pushed, mark.row.deadline - needs.now);
  out["pushed_until_s"] = seconds(pushed);
  const auto collection = needs.collection.value_or(metadata::state::CollectionRow{});
  out["kept"] = needs.refs.empty() && collection.is_kept;
  out["goes_in_s"] = nullptr;
  const bool may_go = needs.refs.empty() && !collection.is_kept && collection.task && why_off(deps).empty();
  if (may_go) {
    const Duration looked_at = std::max(std::max(collection.task->due - needs.now, pushed), Duration::zero());
    const bool is_condemned = needs.row->state == BlobState::kCondemned;
    out["goes_in_s"] = seconds(looked_at + (is_condemned ? Duration::zero() : deps.metadata->options().grace));
  }
  co_return out;
}

net::Task<void> reply(http::Exchange& exchange, json answer) {
  co_return co_await exchange.reply(200, {{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}},
                                    answer.dump() + "\n");
}

net::Task<void> show_status(http::Exchange& exchange, const CollectionDeps& deps) {
  KR_CO_TRY(json answer, co_await status(deps));
  co_return co_await reply(exchange, std::move(answer));
}

net::Task<void> show_blob(http::Exchange& exchange, const CollectionDeps& deps) {
  KR_CO_TRY(DigestName name, DigestName::parse(exchange.param(0)));
  KR_CO_TRY(json answer, co_await explain(deps, std::move(name)));
  co_return co_await reply(exchange, std::move(answer));
}

net::Task<void> run_page(CollectionDeps deps, jobs::Run& run, std::vector<tasks::DueGarbage> due) {
  if (!run.record.dry_run) {
    const auto collect = [&](metadata::state::Task task) { return deps.blobs->collect({std::move(task)}); };
    KR_CO_TRY(due, co_await tasks::collect_now(*deps.metadata, collect, std::move(due)));
  }
  for (const tasks::DueGarbage& one : due) {
    ++run.record.counts[one.goes ? "blobs" : "condemned"];
    if (!one.goes) continue;
    run.record.counts["bytes"] += one.bytes;
    std::ignore = co_await run.emit({{"digest", one.task.row.digest.str()}, {"bytes", one.bytes}});
  }
  co_return run.check();  // only now, so that all deletions are reported
}

net::Task<void> run_shard(CollectionDeps deps, jobs::Run& run, ShardId shard) {
  return tasks::each_due(*deps.metadata, shard, std::bind_front(run_page, deps, std::ref(run)));
}

net::Task<void> run_all(http::Exchange& exchange, const CollectionDeps& deps) {
  KR_CO_TRY(const bool dry_run, jobs::dry_run_of(exchange.request()));
  if (const std::string off = why_off(deps); !off.empty()) co_return fail(Code::kUnsupported, "{}", off);
  const jobs::Record record{.kind = "gc", .dry_run = dry_run, .counts = {{"blobs", 0}, {"bytes", 0}, {"condemned", 0}}};
  co_return co_await jobs::serve(exchange, *deps.runner, record, [deps](jobs::Run& run) {
    return run.each_shard(deps.metadata->shards(), std::bind_front(run_shard, deps));
  });
}

}  // namespace

void add_collection_routes(http::Router& router, CollectionDeps deps) {
  const auto shared = std::make_shared<const CollectionDeps>(deps);
  router.add(http::Method::kGet, "/gc", http::Need::a_node(),
             [shared](http::Exchange& exchange) { return show_status(exchange, *shared); });
  router.add(http::Method::kPost, "/gc", http::Need::a_node(),
             [shared](http::Exchange& exchange) { return run_all(exchange, *shared); });
  router.add(http::Method::kGet, "/gc/blobs/<digest>", http::Need::a_node(),
             [shared](http::Exchange& exchange) { return show_blob(exchange, *shared); });
}

}  // namespace kraken::admin
