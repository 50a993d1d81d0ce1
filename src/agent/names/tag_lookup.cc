#include "src/agent/names/tag_lookup.h"

#include "src/base/log.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr Duration kTellEvery = 1s;
constexpr Duration kDenialLasts = 6min;  // a kubelet retries every five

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
  const auto remembered = memory_.find(tag);
  const bool is_immutable = remembered && remembered->traits.is_immutable;
  if (!without_quorum_ && !is_immutable) co_return co_await find_strict(std::move(tag), want);
  auto said = co_await cluster_.tag_without_quorum(tag, known_manifest(tag, want), remembered.has_value());
  if (said ? said->is_linearizable() : said.error().code != Code::kUnavailable)
    co_return confirmed(tag, std::move(said));
  auto found = best(tag, said);
  // A replica, or another lookup, may know that its protection has ended.
  if (found ? without_quorum_ || found->traits.is_immutable : !said) co_return found;
  co_return co_await find_strict(std::move(tag), want);
}

net::Task<TagLookup::Found> TagLookup::find_upstream(QualifiedTag tag) {
  KR_CO_TRY(const auto said, co_await cluster_.upstream_tag(tag));
  if (!said.digest) co_return fail(Code::kNotFound, "tag {} not found", tag);
  co_return Found{.digest = *said.digest, .stale = said.stale, .traits = said.traits};
}

net::Task<TagLookup::Found> TagLookup::find_strict(QualifiedTag tag, Want want) {
  co_return confirmed(tag, co_await cluster_.tag(tag, known_manifest(tag, want)));
}

Result<TagLookup::Found> TagLookup::confirmed(const QualifiedTag& tag, Result<Cluster::Tag> said) {
  const WallTime now = system_clock().wall();
  if (!said) {
    if (said.error().code == Code::kDenied && !said.error().is_refusal() && memory_.find(tag))
      denied_.add("", {tag.repository.str(), said.error().detail}, now + kDenialLasts, now);
    return std::unexpected(std::move(said).error());
  }
  if (const auto denied = denied_.find("", now); denied && denied->first == tag.repository.str()) denied_.remove("");
  learn(tag, *said);
  if (!said->digest) return fail(Code::kNotFound, "tag {} not found", tag);
  return Found{*said->digest, said->stale, said->pushed_as, std::move(said->manifest), said->traits};
}

std::string TagLookup::problem() const {
  const auto denied = denied_.find("", system_clock().wall());
  return denied ? fmt::format("this agent may no longer pull {} ({}). Check its permissions", denied->first,
                              denied->second)
                : "";
}

net::Task<TagLookup::Found> TagLookup::find_stale(QualifiedTag tag) {
  auto asking = memory_.find(tag) ? cluster_.promptly(cluster_.stale_tag(tag)) : cluster_.stale_tag(tag);
  const auto said = co_await std::move(asking);
  co_return best(tag, said);
}

Result<TagLookup::Found> TagLookup::best(const QualifiedTag& tag, const Result<Cluster::Tag>& said) {
  const auto age = [](const std::optional<Duration>& known) { return known.value_or(Duration::max()); };
  const auto known = memory_.find(tag);
  Found found;
  if (said && (!known || age(said->stale->age) <= age(known->age))) {
    if (said->stale->age) learn(tag, *said, *said->stale->age);
    // It may have come since; what was remembered has gone.
    if (!said->digest)
      return fail(Code::kUnavailable, "tag {} is unknown to a possibly stale replica, and no quorum is available", tag);
    found = {*said->digest, said->stale, said->pushed_as, said->manifest, said->traits};
  } else if (known) {
    found = {.digest = known->digest,
             .stale = registry::Staleness{.age = known->age, .remembered = true},
             .traits = known->traits};
  } else {
    Error error = said.error().as(Code::kUnavailable).within("tag " + tag.str());
    error.detail += ", and this agent has not cached the tag";
    return std::unexpected(std::move(error));
  }
  stale_total_.add();
  const MonotonicTime now = system_clock().monotonic();
  if (now - MonotonicTime(told_.load()) < kTellEvery) return found;
  told_ = now.count();
  log::warn("agent.stale_tag", "tag={} digest={} age_s={} remembered={}", tag, found.digest, seconds(found.stale->age),
            found.stale->remembered);
  return found;
}

net::Task<registry::Page> TagLookup::tags(Repository repository, std::string after, std::size_t count) {
  co_return co_await cluster_.tags(std::move(repository), std::move(after), count, without_quorum_);
}

net::Task<registry::Page> TagLookup::catalog(std::string after, std::size_t count) {
  co_return co_await cluster_.catalog(std::move(after), count);
}

// ---- what is remembered

void TagLookup::learn(const QualifiedTag& tag, const Cluster::Tag& said, Duration age) {
  const bool changed = said.digest ? memory_.confirm(tag, *said.digest, age, said.traits) : memory_.forget(tag);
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
