#include "src/agent/names/tag_lookup.h"

#include "src/base/log.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr Duration kGlance =
    200ms;  // for a node that may be back: it answers in less, a connection that is refused at once
constexpr Duration kHeardRecent = 1s;  // after an answer nobody looks whether there are any
constexpr Duration kPatience = 900ms;
constexpr Duration kTellEvery = 1s;
constexpr Duration kOldNode =
    500ms;  // for a node of a release that keeps a reader waiting for its quorum, but has its own word ready

std::string seconds(const std::optional<Duration>& age) {
  return age ? fmt::format("{:.1f}", std::chrono::duration<double>(*age).count()) : "unknown";
}

}  // namespace

TagLookup::TagLookup(Cluster& cluster, TagMemory& memory, net::FilePool& pool, net::Executor executor,
                     bool without_quorum)
    : cluster_(cluster), memory_(memory), pool_(pool), without_quorum_(without_quorum), scope_(std::move(executor)) {}

void TagLookup::stop() { scope_.stop_and_wait(0ms); }

std::string TagLookup::known_manifest(const QualifiedTag& tag, Want want) const {
  if (want == Want::kDigest) return {};
  const auto remembered = memory_.find(tag);
  return remembered ? remembered->digest.str() : "none";
}

net::Task<TagLookup::Found> TagLookup::find(QualifiedTag tag, Want want) {
  if (without_quorum_) {
    auto found = co_await find_now(tag, want);
    if (found || found.error().code != Code::kUnavailable) co_return found;
  }
  co_return co_await find_strict(std::move(tag), want);
}

net::Task<TagLookup::Found> TagLookup::find_strict(QualifiedTag tag, Want want) {
  KR_CO_TRY(auto said, co_await cluster_.tag(tag, known_manifest(tag, want)));
  learn(tag, said.digest);
  if (!said.digest) co_return fail(Code::kNotFound, "tag {} not found", tag.str());
  co_return Found{*said.digest, std::nullopt, said.pushed_as, std::move(said.manifest)};
}

net::Task<TagLookup::Found> TagLookup::find_now(QualifiedTag tag, Want want) {
  Result<Cluster::Tag> said = fail(Code::kUnavailable, "the cluster is unreachable");
  Result<> reach;
  if (silent_) reach = co_await check_cluster();
  if (reach) {
    const MonotonicTime heard = cluster_.heard();
    said = co_await cluster_.tag_without_quorum(tag, known_manifest(tag, want));
    if (!said && said.error().code != Code::kUnavailable) co_return std::unexpected(std::move(said).error());
    if (!said && !memory_.find(tag)) said = co_await cluster_.stale_tag(tag, kOldNode);
    if (!said && cluster_.heard() == heard) silent_ = true;
  }
  if (!said && memory_.find(tag) && !refreshing_.exchange(true)) scope_.spawn("agent.refresh_tag", refresh(tag));
  if (said && !said->stale) {
    learn(tag, said->digest);
    if (!said->digest) co_return fail(Code::kNotFound, "tag {} not found", tag.str());
    co_return Found{*said->digest, std::nullopt, said->pushed_as, std::move(said->manifest)};
  }
  co_return best(tag, said);
}

/// Keeps nodes that are always slower than the fallback from pinning the tag to its remembered value.
net::Task<void> TagLookup::refresh(QualifiedTag tag) {
  const auto found = co_await find_strict(tag);
  if (!found) log::debug("agent.tag_not_refreshed", "tag={} error={}", tag.str(), found.error().to_string());
  refreshing_ = false;
  co_return Result<>{};
}

net::Task<TagLookup::Found> TagLookup::find_stale(QualifiedTag tag) {
  const auto said = co_await cluster_.stale_tag(tag, kPatience);
  co_return best(tag, said);
}

Result<TagLookup::Found> TagLookup::best(const QualifiedTag& tag, const Result<Cluster::Tag>& said) {
  const auto age = [](const std::optional<Duration>& known) { return known.value_or(Duration::max()); };
  const auto known = memory_.find(tag);
  Found found;
  if (said && (!known || age(said->stale->age) <= age(known->age))) {
    if (said->stale->age) learn(tag, said->digest, *said->stale->age);
    // It may have come since; what was remembered has gone.
    if (!said->digest)
      return fail(Code::kUnavailable, "tag {} is unknown to a possibly stale replica, and no quorum is available",
                  tag.str());
    found = {*said->digest, said->stale, said->pushed_as, said->manifest};
  } else if (known) {
    found = {known->digest, registry::Staleness{.age = known->age, .remembered = true}};
  } else {
    return fail(Code::kUnavailable, "tag {}: {}, and this agent has not cached the tag", tag.str(),
                said.error().detail);
  }
  stale_total_.add();
  const MonotonicTime now = system_clock().monotonic();
  if (now - MonotonicTime(told_.load()) < kTellEvery) return found;
  told_ = now.count();
  log::warn("agent.stale_tag", "tag={} digest={} age_s={} remembered={}", tag.str(), found.digest.str(),
            seconds(found.stale->age), found.stale->remembered);
  return found;
}

net::Task<registry::Page> TagLookup::tags(Repository repository, std::string after, std::size_t count) {
  co_return co_await cluster_.tags(std::move(repository), std::move(after), count, without_quorum_);
}

net::Task<registry::Page> TagLookup::catalog(std::string after, std::size_t count) {
  co_return co_await cluster_.catalog(std::move(after), count);
}

// ---- whether any node answers

net::Task<void> TagLookup::check_cluster() {
  if (!without_quorum_ || (!silent_ && cluster_.heard() + kHeardRecent > system_clock().monotonic()))
    co_return Result<>{};
  const std::uint64_t seen = looked_.version();
  const bool first = !looking_.exchange(true);
  if (first) scope_.spawn("agent.look", look());
  if (first || !silent_) {
    const auto looked = co_await looked_.wait(seen, silent_ ? kGlance : kPatience);
    if (!looked && looked.error().code == Code::kDeadlineExceeded) silent_ = true;
  }
  if (silent_) co_return fail(Code::kUnavailable, "the cluster is unreachable");
  co_return Result<>{};
}

net::Task<void> TagLookup::look() {
  const auto answer = co_await cluster_.answers();
  set_silent(!answer);
  looking_ = false;
  looked_.notify();
  co_return Result<>{};
}

/// Only the result of a probe is logged: a lookup also times out while a node waits for a slow upstream.
void TagLookup::set_silent(bool silent) {
  silent_ = silent;
  if (logged_silent_.exchange(silent) == silent) return;
  if (silent) {
    log::warn("agent.cluster_silent", "the cluster is unreachable; serving tags from this agent's cache");
  } else {
    log::info("agent.cluster_answers", "the cluster is reachable again");
  }
}

// ---- what is remembered

void TagLookup::learn(const QualifiedTag& tag, const std::optional<Digest>& digest, Duration age) {
  const bool changed = digest ? memory_.confirm(tag, *digest, age) : memory_.forget(tag);
  if (changed && !saving_.exchange(true)) scope_.spawn("agent.save_tags", save());
}

net::Task<void> TagLookup::save() {
  saving_ = false;  // what changes from here on is saved by another task
  auto* memory = &memory_;
  co_return co_await pool_.run([memory]() -> Result<> {
    memory->save();
    return {};
  });
}

}  // namespace kraken::agent
