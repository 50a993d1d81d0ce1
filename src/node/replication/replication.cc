#include "src/node/replication/replication.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/node/catalog/replicated.h"
#include "src/node/metadata/pages.h"
#include "storage/backend/factory.h"

namespace kraken::replication {
namespace {

using metadata::state::TaskKind;

constexpr std::uint32_t kTagPage = 1000;
constexpr Duration kJustLeading = std::chrono::seconds(10);
/// A remote that was just added is in one node's configuration before it is in another's.
constexpr Duration kUnknownKeep = std::chrono::hours(1);
constexpr Duration kUnknownLooked = std::chrono::minutes(1);

}  // namespace

Replication::Replication(Lane::Options options, policy::Latest<Remotes> remotes, Content content, http::Client& client)
    : options_(options), content_(content), remotes_(std::move(remotes)), client_(client) {
  catalog::conflicts();
}

Replication::~Replication() = default;

Result<std::shared_ptr<Lane>> Replication::open_lane(std::shared_ptr<const Remote> remote) const {
  if (!remote->problem().empty()) return fail(Code::kUnavailable, "{}", remote->problem());
  KR_TRY(auto server, backend::registry_options(remote->settings().server));
  server.actions = "pull,push";
  server.plaintext = remote->settings().plaintext;
  server.dial_timeout = std::chrono::seconds(5);
  server.elsewhere.allowed = config::HostList::parse(remote->settings().allow_redirect).value_or(config::HostList());
  return std::make_shared<Lane>(options_, std::move(remote), content_, client_, std::move(server));
}

std::shared_ptr<const Replication::Lanes> Replication::lanes() const {
  const std::scoped_lock lock(mutex_);
  Lanes next{.of = remotes_()};
  if (next.of == lanes_->of) return lanes_;
  for (const auto& remote : next.of->all()) {
    const auto old = std::ranges::find(lanes_->all, remote.get(), [](const auto& lane) { return &lane->remote(); });
    if (auto lane = old != lanes_->all.end() ? *old : open_lane(remote)) {
      next.all.push_back(*std::move(lane));
    } else {
      log::error("replication.remote_not_used", "remote={} error=\"{}\"", remote->name(), lane.error().detail);
      next.unusable.emplace(remote->name(), lane.error().detail);
    }
  }
  if (executor_ != nullptr) executor_->set_running_max(TaskKind::kReplicateTag, running_max(next));
  return lanes_ = std::make_shared<const Lanes>(std::move(next));
}

std::uint32_t Replication::running_max(const Lanes& lanes) const {
  return 1 + static_cast<std::uint32_t>(lanes.all.size()) * (options_.running_max + options_.queued_max);
}

void Replication::add_to(upkeep::Executor& executor) {
  executor.add(TaskKind::kReplicateTag, running_max(*lanes()), [this](upkeep::Due due) { return run(std::move(due)); });
  executor.add(TaskKind::kForgetVersion, 1, [this](upkeep::Due due) { return forget(std::move(due)); });
  const std::scoped_lock lock(mutex_);
  executor_ = &executor;
}

std::vector<std::string> Replication::names() const {
  const auto current = lanes();
  std::vector<std::string> names;
  for (const auto& lane : current->all) names.push_back(lane->remote().name());
  return names;
}

std::shared_ptr<const Remote> Replication::remote(const std::string& name) const {
  const auto found = lane(name);
  return found ? std::shared_ptr<const Remote>(*found, &(*found)->remote()) : nullptr;
}

Result<std::shared_ptr<Lane>> Replication::lane(const std::string& name) const {
  const auto current = lanes();
  const auto found =
      std::ranges::find_if(current->all, [&](const auto& lane) { return lane->remote().name() == name; });
  if (found == current->all.end()) return fail(Code::kNotFound, "remote {} is not configured", name);
  return *found;
}

net::Task<void> Replication::add_task(std::string remote, Value value, std::uint64_t revision) const {
  metadata::state::TaskRow task;
  task.kind = TaskKind::kReplicateTag;
  task.repository = value.repository;
  task.target = std::move(remote);
  if (value.tag) {
    task.tag = *value.tag;
    task.tag_revision = revision;
  } else {
    task.manifest = *value.manifest;
  }
  auto& metadata = content_.metadata();
  co_return co_await metadata.tasks.add(metadata.shards().of(value.repository), std::move(task));
}

net::Task<void> Replication::send_again(QualifiedTag tag) const {
  KR_CO_TRY(const auto found, co_await content_.metadata().tags.get(tag.repository, tag.tag));
  if (!found.row) co_return fail(Code::kNotFound, "tag {} not found", tag);
  const auto current = lanes();
  for (const auto& lane : current->all) {
    if (!lane->remote().matches(tag.repository, tag.tag.str())) continue;
    Value value{
        .repository = tag.repository, .tag = tag.tag, .manifest = found.row->digest, .version = {}, .subject = {}};
    KR_CO_CHECK(co_await add_task(lane->remote().name(), std::move(value), found.row->revision));
  }
  co_return Result<>();
}

net::Task<void> Replication::send_blob(std::string name, Digest digest, std::string origin) const {
  KR_CO_TRY(const auto asked, net::parse_host_port(origin));
  const auto current = lanes();
  for (const auto& lane : current->all) {
    if (lane->stock() == nullptr) continue;
    KR_CO_TRY(const bool is_sent, co_await lane->stock()->send_blob(name, digest, asked));
    if (is_sent) co_return Result<>();
  }
  co_return fail(Code::kDenied, "{} is not the origin of any configured remote", origin);
}

std::vector<RemoteState> Replication::states() const {
  std::vector<RemoteState> states;
  const auto current = lanes();
  for (const auto& lane : current->all) states.push_back(lane->waiting().state());
  return states;
}

net::Task<void> Replication::finish(const upkeep::Due& due) const {
  auto finished = co_await content_.metadata().tasks.finish(due.shard, due.task.key, due.task.row.revision);
  if (!finished && finished.error().code == Code::kNotFound) co_return Result<>();
  co_return finished;
}

/// Replicated time stands still in a quiet shard: who has just begun to lead moves it, to know how old a task is.
net::Task<MonotonicTime> Replication::since(const upkeep::Due& due) const {
  auto& metadata = content_.metadata();
  auto asking = monotonic_now() - due.led_since < kJustLeading ? metadata.tick(due.shard) : metadata.time(due.shard);
  KR_CO_TRY(const Duration time, co_await std::move(asking));
  co_return monotonic_now() - std::max(time - due.task.row.created, Duration::zero());
}

net::Task<std::optional<Value>> Replication::value_of(const upkeep::Due& due, const Remote& remote) const {
  const auto& row = due.task.row;
  Value value{.repository = row.repository, .tag = {}, .manifest = {}, .version = {}, .subject = {}};
  if (row.tag.str().empty()) {
    KR_CO_TRY(auto found, co_await content_.untagged(row.repository, row.manifest));
    if (!found) co_return std::nullopt;
    value = *std::move(found);
  } else {
    KR_CO_TRY(auto known, co_await catalog::versioned_tag(content_.catalog(), row.repository, row.tag));
    if (!known.version || known.revision != row.tag_revision) co_return std::nullopt;
    value.tag = row.tag;
    value.version = std::move(known.version);
    value.subject = metadata::subject_of(row.tag.str());
    if (known.row) {
      value.manifest = known.row->digest;
      KR_CO_TRY(const auto found, co_await content_.manifest(row.repository, known.row->digest));
      if (found && !value.subject) value.subject = found->subject;
    }
  }
  // A task that was added for a push finds whatever happened since.
  if ((value.is_deleted || !value.manifest) && !remote.settings().deletes) co_return std::nullopt;
  KR_CO_TRY(const bool goes_there, co_await may_go(value, remote));
  if (!goes_there) co_return std::nullopt;
  if (remote.matches(value.repository, value.reference())) value.subject.reset();
  co_return value;
}

net::Task<bool> Replication::was_replaced(const upkeep::Due& due) const {
  const auto& row = due.task.row;
  if (row.tag.str().empty()) co_return false;
  // A replica that is behind sees an older tag, never a newer one.
  KR_CO_TRY(const auto found, co_await content_.metadata().tags.get(row.repository, row.tag, metadata::Read::kLocal));
  co_return found.row.has_value() && found.row->revision > row.tag_revision;
}

net::Task<bool> Replication::may_go(Value value, const Remote& remote) const {
  if (remote.matches(value.repository, value.reference())) co_return true;
  if (!value.subject && !value.is_deleted)
    co_return false;  // the patterns were changed, or another tag of the same push matched
  if (value.subject && remote.matches(value.repository, value.subject->str())) co_return true;
  auto& client = content_.metadata();
  const metadata::ShardId shard = client.shards().of(value.repository);
  const auto matches = [&](const auto& one) { return remote.matches(value.repository, one.tag.str()); };
  auto tags = tag_pages(client, value.repository, kTagPage);
  while (tags.has_next()) {
    KR_CO_TRY(const auto found, co_await tags.next());
    if (std::ranges::any_of(found.tags, matches)) co_return true;
  }
  if (value.manifest && !value.is_deleted) co_return false;
  // The tags that took it there may have been deleted too.
  metadata::Pages deleted(client, shard, metadata::state::ListDeletedTags{value.repository, {}, {}},
                          metadata::Read::kLinearizable);
  while (deleted.has_next()) {
    KR_CO_TRY(const auto found, co_await deleted.next());
    if (std::ranges::any_of(found.tags, matches)) co_return true;
  }
  co_return false;
}

net::Task<Replication::Again> Replication::run(upkeep::Due due) {
  const auto& row = due.task.row;
  const std::shared_ptr<Lane> way = lane(row.target).value_or(nullptr);
  if (way == nullptr) {
    const auto current = lanes();
    if (const auto why = current->unusable.find(row.target); why != current->unusable.end())
      co_return fail(Code::kUnavailable,
                     "remote {} could not be set up: {}; fix it, and reload the node or apply it again", row.target,
                     why->second);
    KR_CO_TRY(const MonotonicTime began, co_await since(due));
    if (monotonic_now() - began < kUnknownKeep) co_return kUnknownLooked;
    KR_CO_CHECK(co_await finish(due));
    co_return std::nullopt;
  }
  const std::string task = fmt::format("{}/{}", due.shard.value(), due.task.key.id());
  Waiting& waiting = way->waiting();
  if (!waiting.has(task)) {
    const std::string name = row.tag.str().empty() ? "@" + row.manifest.str() : ":" + row.tag.str();
    KR_CO_TRY(const MonotonicTime began, co_await since(due));
    waiting.add(task, row.repository.str() + name, began);
  }
  waiting.postponed(task, MonotonicTime::max());  // it is at it now
  auto again = co_await send(*way, due, task);
  if (again && !*again) {
    waiting.done(task);
  } else {
    waiting.postponed(task, monotonic_now() + (again ? **again : options_.backoff_max));
  }
  co_return again;
}

net::Task<Replication::Again> Replication::send(Lane& lane, upkeep::Due due, std::string task) {
  if (const Duration rest = lane.rest(); rest > Duration::zero()) {
    KR_CO_TRY(const bool is_replaced, co_await was_replaced(due));
    if (!is_replaced) co_return std::max(rest, options_.soon);
  } else {
    KR_CO_TRY(std::optional<Value> value, co_await value_of(due, lane.remote()));
    if (value) {
      KR_CO_TRY(const Again again, co_await lane.send(*std::move(value), std::move(task)));
      if (again) co_return again;
    }
  }
  KR_CO_CHECK(co_await finish(due));
  co_return std::nullopt;
}

net::Task<Replication::Again> Replication::forget(upkeep::Due due) {
  const auto& row = due.task.row;
  metadata::Client& client = content_.metadata();
  auto proposing = row.tag.str().empty()
                       ? client.propose(metadata::state::ClearTombstone{row.repository, std::nullopt, row.manifest,
                                                                        row.tag_revision})
                       : client.propose(metadata::state::ForgetVersion{row.repository, row.tag, row.tag_revision});
  KR_CO_CHECK(co_await std::move(proposing));
  KR_CO_CHECK(co_await finish(due));
  co_return std::nullopt;
}

}  // namespace kraken::replication
