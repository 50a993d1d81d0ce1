#include "src/node/policy/live.h"

#include "src/node/policy/kind.h"

namespace kraken::policy {

Live::Live(const config::NodeConfig& file, metadata::SettingsFollower& followed, metadata::Settings settings,
           const kv::View& store)
    : followed_(followed),
      settings_(settings),
      snapshot_(std::make_shared<const Snapshot>(Snapshot().with_file(file))) {
  // A damaged store is repaired from the other nodes, and read then.
  for (const std::string& prefix : Snapshot::prefixes())
    if (!followed_.load(store, prefix, [](const auto&) {})) return;
  take_rows({});
}

void Live::add_workers(net::WorkerScope& scope) {
  scope.add(followed_.follow_all(settings_, Snapshot::prefixes(), std::bind_front(&Live::take_rows, this)));
  scope.add({.name = "policy.reviews", .step = [this] { return end_reviews(); }, .every = std::chrono::hours(1)});
}

void Live::set_file(const config::NodeConfig& file) {
  const std::scoped_lock changing(changing_);
  publish(snapshot()->with_file(file));
}

void Live::take_rows(const std::vector<metadata::Setting>& changes) {
  const std::scoped_lock changing(changing_);
  const auto before = snapshot();
  if (before->has_rows()) return publish(before->with_rows(changes));
  std::vector<metadata::Setting> all;
  for (const std::string& prefix : Snapshot::prefixes())
    std::ranges::move(followed_.below(prefix), std::back_inserter(all));
  publish(before->with_rows(all));
}

void Live::publish(Snapshot next) {
  const auto now = std::make_shared<const Snapshot>(std::move(next));
  std::shared_ptr<const Snapshot> before = now;
  {
    const std::scoped_lock lock(mutex_);
    snapshot_.swap(before);
  }
  for (const Subscriber& subscriber : subscribers_) subscriber(*now, *before);
}

std::shared_ptr<const Snapshot> Live::snapshot() const {
  const std::scoped_lock lock(mutex_);
  return snapshot_;
}

net::Task<std::shared_ptr<const Snapshot>> Live::current(std::vector<std::string> prefixes) const {
  for (std::string& prefix : prefixes) KR_CO_CHECK(co_await followed_.catch_up(settings_, std::move(prefix)));
  auto now = snapshot();
  if (!now->has_rows()) co_return fail(Code::kUnavailable, "this node has not read the cluster's policy yet");
  co_return now;
}

void Live::subscribe(Subscriber subscriber) {
  const std::scoped_lock changing(changing_);
  subscribers_.emplace_back(std::move(subscriber))(*snapshot(), Snapshot());
}

net::Task<> Live::end_reviews() const {
  const auto now = snapshot();
  for (const auto& [name, row] : now->reviews())
    if (end_of_review(row) < system_clock().wall()) KR_CO_CHECK(co_await settings_.erase(name, row.revision));
  co_return Result<>();
}

RaisedProblems Live::find_problems() const {
  const auto now = snapshot();
  RaisedProblems found;
  for (std::size_t kind = 0; kind < kKindCount; ++kind)
    for (const EntryPtr& entry : now->table(kind).stored) {
      if (entry->problem.empty() || found.size() == ProblemReporter::kRaisedMax) continue;
      const std::string title = entry->is_readable() ? kinds()[kind]->title(entry->value) : entry->row;
      found.push_back({ProblemCode::kPolicyEntry,
                       fmt::format("{} of {} is not in force: {}", title, entry->source.str(), entry->problem),
                       ProblemSubject::shared(entry->row)});
    }
  return found;
}

}  // namespace kraken::policy
