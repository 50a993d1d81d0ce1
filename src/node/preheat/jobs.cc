#include "src/node/preheat/jobs.h"

#include <algorithm>
#include <ranges>

#include "src/base/json_fields.h"
#include "src/base/rng.h"
#include "src/base/shares.h"
#include "src/base/text.h"
#include "src/node/metadata/settings.h"

namespace kraken {

KR_MESSAGES(preheat::Job)

}  // namespace kraken

namespace kraken::preheat {
namespace {

using metadata::kPreheatAgents, metadata::kPreheatJobs, metadata::Setting;

constexpr auto kKeep = std::chrono::days(7);
constexpr std::size_t kJobsMax = 1000;

std::int64_t unix_ms() { return system_clock().wall().time_since_epoch() / std::chrono::milliseconds(1); }

std::string agent_rows_of(const std::string& id) { return kPreheatAgents.of(id + "/"); }

bool lacks_agents(const Job& job) { return job.is_active() && !job.agents; }

Targets agents_in(const std::vector<Setting>& parts) {
  Targets agents;
  for (const Setting& part : parts)
    for (const std::string_view line : split(trim_end(part.text, "\n"), '\n')) agents.emplace(line);
  return agents;
}

/// There may be more than the job counts, because add_agents stores them first.
void set_agents(Job& job, const std::vector<Setting>& parts) {
  Targets agents = agents_in(parts);
  if (agents.size() >= job.agent_count) job.agents = std::make_shared<Targets>(std::move(agents));
}

}  // namespace

std::chrono::milliseconds Job::age() const { return std::chrono::milliseconds(unix_ms() - created_ms); }

std::optional<std::string> Job::target_for(const std::string& name, const std::string& address) const {
  for (const std::string& target : {name + "@" + address, name})
    if (agents && agents->contains(target)) return target;
  return std::nullopt;
}

void Job::set_open_patterns(std::vector<std::string> patterns) {
  open_patterns = std::move(patterns);
  if (warning.ends_with(kIncompleteRoster)) {
    warning.resize(warning.size() - kIncompleteRoster.size());
    if (warning.ends_with("; ")) warning.resize(warning.size() - 2);
  }
  if (!open_patterns.empty()) warning.append(warning.empty() ? "" : "; ").append(kIncompleteRoster);
}

std::vector<std::reference_wrapper<const Job>> in_turns(const std::vector<Job>& jobs) {
  std::map<std::string, std::size_t> counts;
  std::map<std::string, std::size_t> backlogs;
  for (const Job& job : jobs) backlogs[job.by] += job.is_active() ? 1 : 0;
  std::multimap<std::pair<std::size_t, std::size_t>, std::reference_wrapper<const Job>> ranked;
  for (const Job& job : jobs)
    if (job.is_active()) ranked.emplace(std::pair(counts[job.by]++, backlogs[job.by]), job);
  const auto ordered = std::views::values(ranked);
  return {ordered.begin(), ordered.end()};
}

Jobs::List Jobs::local() const {
  const std::scoped_lock lock(mutex_);
  return local_;
}

net::Worker Jobs::follow() {
  constexpr std::chrono::milliseconds kBurst{20};
  return followed_.follow(
      client_.settings(), metadata::kPreheatPrefix, [this](const auto&) { apply_changes(); }, kBurst);
}

void Jobs::apply_changes() {
  auto jobs = jobs_in(followed_.below(kPreheatJobs.prefix));
  if (!jobs) return;
  for (Job& job : *jobs)
    if (lacks_agents(job)) set_agents(job, followed_.below(agent_rows_of(job.id)));
  {
    const std::scoped_lock lock(mutex_);
    local_ = std::make_shared<std::vector<Job>>(*std::move(jobs));
  }
  changed.notify();
}

net::Task<> Jobs::wait_for_end(std::string id, Duration timeout) {
  for (const MonotonicTime deadline = system_clock().monotonic() + timeout;;) {
    const std::uint64_t seen = changed.version();
    const Duration left = deadline - system_clock().monotonic();
    const auto has_ended = [&](const Job& job) { return job.id == id && !job.is_active(); };
    if (left <= Duration::zero() || std::ranges::any_of(*local(), has_ended)) co_return Result<>();
    const auto waited = co_await changed.wait(seen, left);
    if (!waited && waited.error().code == Code::kCancelled) co_return waited;
  }
}

net::Task<Jobs::List> Jobs::read() {
  KR_CO_TRY(const auto rows, co_await client_.settings().list(kPreheatJobs.prefix));
  KR_CO_TRY(auto jobs, jobs_in(rows));
  for (Job& job : jobs) {
    if (!lacks_agents(job)) continue;
    KR_CO_TRY(const auto parts, co_await client_.settings().list(agent_rows_of(job.id)));
    set_agents(job, parts);
  }
  co_return std::make_shared<const std::vector<Job>>(std::move(jobs));
}

Result<std::vector<Job>> Jobs::jobs_in(const std::vector<Setting>& rows) const {
  const List before = local();
  std::map<std::string, const Job*> known;
  for (const Job& job : *before) known.emplace(kPreheatJobs.of(job.id), &job);

  std::vector<Job> jobs;
  for (const Setting& row : rows) {
    const Job* const old = known[row.name];
    KR_TRY(Job job, old != nullptr && old->revision == row.revision ? Result<Job>(*old) : kPreheatJobs.value_of(row));
    job.revision = row.revision;
    if (job.is_active() && old != nullptr && old->agent_count == job.agent_count) job.agents = old->agents;
    jobs.push_back(std::move(job));
  }
  std::ranges::sort(jobs, {}, &Job::created_ms);
  return jobs;
}

net::Task<Job> Jobs::create(Job job, Targets agents) {
  KR_CO_TRY(const List jobs, co_await read());
  for (const Job& other : *jobs) {
    const bool is_same_image = other.repository == job.repository && other.digest == job.digest &&
                               other.platform == job.platform && other.include == job.include;
    if (other.id == job.id && (!is_same_image || other.unpack != job.unpack))
      co_return fail(Code::kInvalidArgument, "another job has the id {}", job.id);
    if (other.id == job.id || (job.id.empty() && is_same_image && other.tag == job.tag && other.unpack == job.unpack &&
                               other.open_patterns == job.open_patterns && other.agents && *other.agents == agents))
      co_return other;
  }
  Shares active(kActiveMax);
  for (const Job& other : *jobs) active.add(other.by, other.is_active() ? 1 : 0);
  if (!active.allows(job.by))
    co_return fail(
        Code::kOverloaded, "{} preheat jobs are active{}; try again later", active.total(),
        job.by.empty() ? "" : fmt::format(", and {} has reached its share of {}", job.by, active.held(job.by)));

  if (job.id.empty()) job.id = fmt::format("{:016x}", random_seed());
  job.created_ms = unix_ms();
  job.agent_count = agents.size();
  KR_CO_CHECK(co_await update(job));  // first, or prune() could erase the agents
  KR_CO_CHECK(co_await store_agents(job.id, agents, 0));
  co_return job;
}

net::Task<> Jobs::add_agents(Job job, Targets agents) {
  KR_CO_TRY(const auto parts, co_await client_.settings().list(agent_rows_of(job.id)));
  const Targets stored = agents_in(parts);
  for (const std::string& agent : stored) agents.erase(agent);
  KR_CO_CHECK(co_await store_agents(job.id, agents, parts.size()));
  job.agent_count = stored.size() + agents.size();
  co_return co_await update(std::move(job));
}

net::Task<> Jobs::store_agents(std::string id, const Targets& agents, std::size_t first_part) {
  const auto if_absent = first_part == 0 ? metadata::Settings::Revision() : metadata::Settings::Revision(0);
  std::size_t part = first_part;
  for (auto next = agents.begin(); next != agents.end(); ++part) {
    std::string lines;
    while (next != agents.end() && lines.size() + next->size() < metadata::state::kSettingBytesMax)
      lines += *next++ + "\n";
    const auto row = kPreheatAgents.of(fmt::format("{}/{}", id, part));
    KR_CO_TRY(const bool is_written, co_await client_.settings().put(row, lines, if_absent));
    if (!is_written) co_return fail(Code::kConflict, "preheat job {} has just changed; try again", id);
  }
  co_return Result<>();
}

net::Task<> Jobs::update(Job job) {
  KR_CO_TRY(const bool is_written, co_await client_.settings().put(kPreheatJobs.of(job.id), job, job.revision));
  if (!is_written) co_return fail(Code::kConflict, "preheat job {} has just changed; try again", job.id);
  co_return Result<>();
}

net::Task<> Jobs::prune() {
  // In this order, the job of every part is seen.
  KR_CO_TRY(const auto parts, co_await client_.settings().list(kPreheatAgents.prefix, metadata::Read::kLocal));
  KR_CO_TRY(const List jobs, co_await read());
  for (const auto& part : parts) {
    const auto needs_it = [&](const Job& job) {
      return job.is_active() && part.name.starts_with(agent_rows_of(job.id));
    };
    if (std::ranges::none_of(*jobs, needs_it)) KR_CO_CHECK(co_await client_.settings().erase(part.name, part.revision));
  }
  std::size_t left = jobs->size();
  for (const Job& job : *jobs) {
    if (job.is_active() || (left <= kJobsMax && job.age() < kKeep)) continue;
    KR_CO_CHECK(co_await client_.settings().erase(kPreheatJobs.of(job.id), job.revision));
    --left;
  }
  co_return Result<>();
}

}  // namespace kraken::preheat
