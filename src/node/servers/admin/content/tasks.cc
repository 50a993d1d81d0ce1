#include "src/node/servers/admin/content/tasks.h"

#include <algorithm>

#include "http/request_info.h"
#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/api/messages/upkeep.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/node/jobs/routes.h"
#include "src/node/metadata/pages.h"
#include "src/node/upkeep/backend_repair.h"

namespace kraken::admin {
namespace {

using metadata::state::Task;

constexpr std::uint32_t kPage = 1000;
constexpr std::size_t kShownMax = 1000;
constexpr std::size_t kListedShardsAtOnce = 16;
constexpr std::size_t kCountedMax = 20'000;  // of one shard

struct Shown {
  metadata::ShardId shard;
  Task task;
  Duration age{};
};
struct OfShard {
  std::vector<Shown> oldest;  // in order of age, the oldest first
  std::map<std::string, std::uint64_t> kinds;
  bool more = false;
};

void keep_oldest(std::vector<Shown>& tasks, std::size_t limit) {
  std::ranges::sort(tasks, std::greater{}, &Shown::age);
  if (tasks.size() > limit) tasks.erase(tasks.begin() + static_cast<std::ptrdiff_t>(limit), tasks.end());
}

/// Each push and delete leaves some for days, and nobody waits for them.
bool is_for_later(metadata::state::TaskKind kind) {
  using enum metadata::state::TaskKind;
  return kind == kCollect || kind == kForgetTag || kind == kForgetVersion;
}

net::Task<OfShard> tasks_of(metadata::Client* metadata, metadata::ShardId shard, std::size_t limit) {
  OfShard found;
  std::size_t counted = 0;
  const metadata::state::ListTasks all{.runnable = false, .kind = std::nullopt, .after = std::nullopt, .limit = kPage};
  for (metadata::Pages pages(*metadata, shard, all, metadata::Read::kLocal); pages.has_next() && !found.more;) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const Task& task : page.tasks) {
      ++found.kinds[std::string(metadata::state::name(task.row.kind))];
      if (is_for_later(task.row.kind) && task.key.due > page.now) continue;
      found.oldest.push_back({.shard = shard, .task = task, .age = page.now - task.row.created});
    }
    keep_oldest(found.oldest, limit);
    counted += page.tasks.size();
    found.more = page.more && counted >= kCountedMax;
  }
  co_return found;
}

PendingTask pending_task(const Shown& shown, const TaskDeps& deps) {
  const auto& row = shown.task.row;
  const Digest& digest = row.digest == Digest() ? row.manifest : row.digest;
  return {.id = shown.task.key.id(),
          .kind = std::string(metadata::state::name(row.kind)),
          .shard = shown.shard.value(),
          .failures = row.failures,
          .age_s = std::chrono::duration<double>(shown.age).count(),
          .repository = row.repository.str(),
          .tag = row.tag.str(),
          .digest = digest == Digest() ? "" : digest.str(),
          .target = std::string(row.target_name()),
          .error = row.error,
          .backend = deps.backend_of ? deps.backend_of(row) : ""};
}

net::Task<PendingTasks> list(const TaskDeps& deps, api::Upkeep::Tasks request) {
  const std::size_t limit = std::min(request.limit, kShownMax);
  if (limit == 0) co_return fail(Code::kInvalidArgument, "limit must be a number from 1 to {}\n", kShownMax);
  std::vector<net::Task<OfShard>> questions;
  const auto& shards = deps.metadata->shards();
  for (std::uint32_t i = 0; i < shards.count(); ++i) questions.push_back(tasks_of(deps.metadata, shards.at(i), limit));
  auto answers = co_await net::parallel(std::move(questions), kListedShardsAtOnce);
  std::vector<Shown> all;
  PendingTasks out;
  for (auto& answer : answers) {
    if (!answer) co_return std::unexpected(std::move(answer).error());
    std::ranges::move(answer->oldest, std::back_inserter(all));
    for (const auto& [kind, count] : answer->kinds) out.kinds[kind] += count;
    if (answer->more) out.more = true;
  }
  if (all.size() > limit) out.more = true;
  keep_oldest(all, limit);
  for (const Shown& shown : all) out.tasks.push_back(pending_task(shown, deps));
  co_return out;
}

net::Task<void> show_repair(const TaskDeps& deps, http::Exchange& exchange) {
  if (!deps.repair->has_backends()) co_return fail(Code::kNotFound, "no backend is configured\n");
  KR_CO_TRY(const std::string status, co_await net::on(deps.runner->executor(), deps.repair->status()));
  co_return co_await api::reply_json(exchange, status);
}

net::Task<void> start_backend_repair(const TaskDeps& deps, http::Exchange& exchange, api::Repair::Backends request) {
  if (!deps.repair->has_backends()) co_return fail(Code::kNotFound, "no backend is configured\n");
  const std::string flag = request.dry_run.value_or("0");
  bool dry_run = flag == "1";
  if (flag != "0" && flag != "1") KR_CO_CHECK(api::read_parameter("dry_run", flag, dry_run));
  auto starting = deps.repair->start(*deps.runner, http::actor_of(exchange.request()), dry_run);
  KR_CO_CHECK(co_await net::on(deps.runner->executor(), std::move(starting)));
  co_return co_await show_repair(deps, exchange);
}

}  // namespace

void add_task_routes(http::Router& router, TaskDeps deps) {
  const api::Binder serve(router, std::move(deps));
  serve(api::kUpkeep.tasks, list);
  serve(api::kRepair.backends, show_repair);
  serve(api::kRepair.start_backends, start_backend_repair);
}

}  // namespace kraken::admin
