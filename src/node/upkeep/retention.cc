#include "src/node/upkeep/retention.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/human.h"
#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/core/repository_pattern.h"
#include "src/net/parallel.h"
#include "src/node/catalog/lookup.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/pages.h"
#include "src/node/upkeep/pull_notes.h"
#include "src/node/upkeep/untagged.h"

namespace kraken::upkeep {
namespace {

using metadata::Read;
using metadata::ShardId;
using metadata::state::NamedTag;

constexpr std::uint32_t kRetentionPage = 500;
constexpr std::uint32_t kTagsPerStep = 256;
/// Of a repository's tags so many may go unasked, even where they are most of them.
constexpr std::size_t kFew = 10;

metrics::Counter& removed(const std::string& what) {
  return metrics::counter("kraken_retention_removed_total", "Tags and manifests deleted by retention rules",
                          {{"what", what}});
}

/// Gives tags without a push time one to be ordered by: that of their version, or else of their arrival.
/// Local pushes keep the order of the log, whatever the nodes' clocks said.
net::Task<void> date_tags(metadata::Client& metadata, Repository repository, Now now, std::vector<NamedTag>& tags) {
  const std::string cluster = metadata.here().cluster;
  std::ranges::sort(tags, std::greater(), [](const NamedTag& tag) { return tag.row.revision; });
  std::uint64_t next_local_ms = UINT64_MAX;
  for (auto& [tag, row] : tags) {
    if (row.provenance.origin != metadata::Origin::kPushed) continue;
    std::uint64_t& time_ms = row.provenance.time_ms;
    if (time_ms == 0) {
      const metadata::state::GetTagVersion question{repository, tag};
      KR_CO_TRY(const auto found,
                co_await metadata::ask(metadata, metadata.shards().of(repository), question, Read::kLinearizable));
      if (found.version && found.version->revision == row.revision && found.version->version.push.cluster != cluster) {
        time_ms = found.version->version.push.time_ms;
        continue;
      }
      time_ms = now.unix_ms - static_cast<std::uint64_t>((now.shard - row.time) / std::chrono::milliseconds(1));
    }
    time_ms = next_local_ms = std::min(time_ms, next_local_ms);
  }
  co_return Result<>();
}

/// `tag` is null for a manifest.
net::Task<void> report(jobs::Run& run, const Going& going, const NamedTag* tag) {
  nlohmann::ordered_json line{{"repository", going.repository.str()}};
  if (tag != nullptr) line["tag"] = tag->tag.str();
  line["manifest"] = (tag != nullptr ? tag->row.digest : going.manifest).str();
  line["pushed_s"] = in_seconds(going.age);
  if (going.pulled) line["pulled_s"] = in_seconds(*going.pulled);
  ++run.record.counts[tag != nullptr ? "tags" : "manifests"];
  return run.emit(line);
}

constexpr const char* kNoRules = "no `retention` rules are configured";

}  // namespace

Retention::Retention(policy::Latest<RetentionRules> rules, catalog::Catalog& catalog, const CacheExpiry* cache,
                     CatchUp catch_up, PushLoad push_load)
    : rules_(std::move(rules)),
      catalog_(catalog),
      cache_(cache),
      catch_up_(std::move(catch_up)),
      throttle_(std::move(push_load)) {
  removed("tag");  // served from the start
  removed("manifest");
}

bool Retention::has_rules() const { return !rules_()->empty(); }

std::string Retention::why_off() const { return has_rules() ? why_no_run() : kNoRules; }

std::string Retention::why_no_run() const {
  if (!has_rules() && (cache_ == nullptr || !cache_->is_on())) return kNoRules;
  if (metadata_.references_lost())
    return "retention is disabled: this cluster was recovered from a permanent quorum loss and may have lost tags; run "
           "`kraken repair images`";
  return rules_()->why_incomplete();
}

net::Task<void> Retention::run_now(jobs::Run& run) const {
  const jobs::ShardJob job = [this](jobs::Run& own, ShardId shard) { return execute(own, shard, false); };
  KR_CO_CHECK(co_await run.each_shard(metadata_.shards(), job));
  auto& counts = run.record.counts;
  run.set_result(
      {{"tags", counts["tags"]}, {"manifests", counts["manifests"]}, {"more", counts.contains("unfinished_shards")}});
  co_return Result<>{};
}

net::Task<void> Retention::run_scheduled(jobs::Run& run, ShardId shard) const {
  const auto done = co_await execute(run, shard, true);
  if (!done && run.check())
    log::warn("retention.failed", "shard={} error=\"{}\"", shard.value(), done.error().to_string());
  co_return done;
}

net::Task<void> Retention::execute(jobs::Run& run, ShardId shard, bool is_scheduled) const {
  Throttle::Step step = throttle_.begin_step();
  if (catch_up_) KR_CO_CHECK(co_await catch_up_());
  const auto rules = rules_();
  const bool is_for_all = is_scheduled || run.record.subject.empty();
  KR_CO_TRY(const auto pattern, RepositoryPattern::parse(is_for_all ? "**" : run.record.subject));
  const auto in_force = is_scheduled ? rules->reviewed_at(system_clock().wall()) : *rules;
  KR_CO_TRY(RetentionPlan found, co_await plan_by(in_force, shard, pattern));
  if (!is_scheduled) found.held.clear();
  if (found.more) ++run.record.counts["unfinished_shards"];
  if (!found.held.empty()) run.record.counts["held_repositories"] += found.held.size();
  for (const auto& held : found.held)
    log::warn("retention.held",
              "repository={} tags={} of={} what=\"skipped because most tags would be deleted; run `kraken retention "
              "run` to delete them\"",
              held.repository, held.going, held.tags);
  std::erase_if(found.going, [&](const Going& going) {
    return going.tag && std::ranges::contains(found.held, going.repository, &RetentionPlan::Held::repository);
  });
  for (std::span<const Going> left = found.going; !left.empty();) {
    KR_CO_CHECK(co_await throttle_.end_step(step));
    step = throttle_.begin_step(kTagsPerStep);
    KR_CO_CHECK(run.check());
    if (is_scheduled && rules_() != rules)  // The plan may have seen a protection end, but not its review begin.
      co_return fail(Code::kUnavailable, "the rules changed meanwhile, so this shard is planned again later");
    const auto some = left.first(std::min<std::size_t>(step.size, left.size()));
    left = left.subspan(some.size());
    KR_CO_CHECK(co_await remove_all(run, some));
  }
  KR_CO_CHECK(co_await throttle_.end_step(step));
  if (cache_ != nullptr && !is_scheduled && is_for_all)
    KR_CO_CHECK(co_await cache_->expire(run, shard));  // it has its own schedule
  co_return Result<>{};
}

net::Task<void> Retention::remove_all(jobs::Run& run, std::span<const Going> some) const {
  std::vector<Result<bool>> outcomes(some.size(), true);
  if (!run.record.dry_run) {
    std::vector<net::Task<bool>> removals;
    for (const Going& going : some) removals.push_back(remove(going));
    outcomes = co_await net::parallel(std::move(removals), some.size());
  }
  for (std::size_t i = 0; i < some.size(); ++i) {
    if (!outcomes[i].value_or(false)) continue;
    const auto* const tag = some[i].tag ? &*some[i].tag : nullptr;
    KR_CO_CHECK(co_await report(run, some[i], tag));
    for (const NamedTag& signature : some[i].signatures) KR_CO_CHECK(co_await report(run, some[i], &signature));
  }
  for (const Result<bool>& outcome : outcomes) KR_CO_CHECK(outcome);
  co_return Result<>();
}

net::Task<Now> Retention::now_of(Planned& planned) const {
  if (planned.now) co_return *planned.now;
  // A quiet shard's time stands still.
  KR_CO_TRY(const Duration time, co_await metadata_.tick(planned.shard));
  co_return planned.now.emplace(Now{.shard = time, .unix_ms = metadata_.here().time_ms});
}

net::Task<RetentionPlan> Retention::plan_by(RetentionRules rules, ShardId shard,
                                            std::optional<RepositoryPattern> only) const {
  RetentionPlan plan;
  Planned planned{.shard = shard, .only = std::move(only)};
  KR_CO_CHECK(co_await plan_untagged(rules, planned, plan));
  Duration noted_for{};
  if (rules.looks_at_pulls()) {
    KR_CO_TRY(noted_for, co_await pulls_noted_for(metadata_));
  }
  const metadata::state::ListRepositories all{.after = {}, .limit = kRetentionPage};
  for (metadata::Pages pages(metadata_, shard, all, Read::kLinearizable); pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const Repository& repository : page.repositories) {
      if (!planned.has(repository) || !(rules.untagged(repository) || rules.looks_at_tags(repository))) continue;
      KR_CO_TRY(const Now now, co_await now_of(planned));
      if (rules.looks_at_tags(repository)) KR_CO_CHECK(co_await plan_tags(rules, repository, noted_for, now, plan));
      KR_CO_CHECK(co_await plan_orphans(repository, now, plan));
    }
  }
  if (plan.going.size() > kGoingMax) plan.going.resize(kGoingMax);
  co_return plan;
}

net::Task<void> Retention::plan_untagged(const RetentionRules& rules, Planned& planned, RetentionPlan& plan) const {
  const ShardId shard = planned.shard;
  for (std::optional<metadata::state::NamedManifest> after;;) {
    // One seek for each repository without a rule.
    KR_CO_TRY(const auto next,
              co_await metadata::ask(metadata_, shard, metadata::state::ListUntagged{after, 1}, Read::kLinearizable));
    if (!next.last) co_return Result<>{};
    if (!planned.has(next.last->repository) || !rules.untagged(next.last->repository)) {
      after = {next.last->repository, Digest::from_hex(std::string(64, 'f')).value()};
      continue;
    }
    KR_CO_TRY(const Now now, co_await now_of(planned));
    KR_CO_TRY(auto page, co_await list_untagged(metadata_, shard, after));
    for (const auto& one : page.manifests) {
      const auto stays_for = rules.untagged(one.repository);
      if (!stays_for || one.is_attached || !planned.has(one.repository)) continue;
      KR_CO_TRY(const auto found, co_await metadata_.manifests.get(one.repository, one.manifest));
      const auto age = found.row ? now.age(found.row->time, found.row->provenance) : std::nullopt;
      if (!age || *age < *stays_for) continue;
      // Replication sends an old manifest ahead of the tag or index that needs it. A restore pauses retention instead.
      if (found.row->provenance.origin != metadata::Origin::kRestored &&
          now.shard - found.row->time < std::min<Duration>(*stays_for, std::chrono::hours(1)))
        continue;
      if (found.row->subject) {  // which may be in a backend
        const auto subject = co_await catalog::find_manifest(catalog_, one.repository, *found.row->subject);
        if (!subject || subject->row) continue;
      }
      plan.more = plan.going.size() >= kGoingMax;
      if (plan.more) co_return Result<>{};
      Going going{.repository = one.repository, .tag = std::nullopt, .manifest = one.manifest, .age = *age};
      KR_CO_TRY(going.signatures, co_await metadata::attached_tags(metadata_, one.repository, one.manifest));
      plan.going.push_back(std::move(going));
    }
    if (!page.last) co_return Result<>{};
    after = std::move(page.last);
  }
}

net::Task<void> Retention::plan_tags(const RetentionRules& rules, Repository repository, Duration pulls_noted_for,
                                     Now now, RetentionPlan& plan) const {
  if (plan.more) co_return Result<>{};
  KR_CO_TRY(auto tags, co_await metadata::tags_of(metadata_, repository, ""));
  KR_CO_CHECK(co_await date_tags(metadata_, repository, now, tags));
  KnownPulls pulls{.last = {}, .noted_for = pulls_noted_for};
  KR_CO_TRY(pulls.last, co_await last_pulls(metadata_, repository));
  const auto going = rules.tags_to_go(repository, tags, pulls, now, [&](const TagName& tag) {
    return metadata::names_subject(tag.str()) || catalog_.protection(repository, tag).from_delete;
  });
  if (going.size() > kFew && going.size() * 2 > tags.size())
    plan.held.push_back({.repository = repository, .going = going.size(), .tags = tags.size()});
  for (const NamedTag& tag : going) {
    Going one{.repository = repository,
              .tag = tag,
              .manifest = tag.row.digest,
              .age = *now.age(tag.row.time, tag.row.provenance)};
    if (const auto pulled = pulls.last.find(tag.tag); pulled != pulls.last.end())
      one.pulled = now.shard - pulled->second;
    plan.going.push_back(std::move(one));
  }
  plan.more = plan.going.size() > kGoingMax;
  co_return Result<>{};
}

net::Task<void> Retention::plan_orphans(Repository repository, Now now, RetentionPlan& plan) const {
  if (plan.more) co_return Result<>{};
  KR_CO_TRY(const auto tags, co_await metadata::tags_of(metadata_, repository, "sha256-"));
  for (const NamedTag& tag : tags) {
    const auto subject = metadata::subject_of(tag.tag.str());
    if (!subject || catalog_.protection(repository, tag.tag).from_delete) continue;
    // Absence is not enough: cosign can keep signatures in a repository of their own.
    KR_CO_TRY(const auto image, co_await metadata_.manifests.get(repository, *subject));
    if (!image.tombstone || image.tombstone->provenance.time_ms == 0) continue;
    plan.going.push_back({.repository = repository,
                          .tag = tag,
                          .manifest = tag.row.digest,
                          .age = now.age(tag.row.time, tag.row.provenance).value_or(now.shard - tag.row.time)});
  }
  plan.more = plan.going.size() > kGoingMax;
  co_return Result<>{};
}

net::Task<bool> Retention::remove(const Going& going) const {
  if (const std::string_view why = metadata_.pauses().deletion; !why.empty())
    co_return fail(Code::kConflict, "retention is paused: {}", why);
  std::vector<NamedTag> tags = going.signatures;
  if (going.tag) {
    if (const auto subject = metadata::subject_of(going.tag->tag.str())) {
      KR_CO_TRY(const auto image, co_await metadata_.manifests.get(going.repository, *subject));
      if (image.row) co_return false;  // restored since the plan
    }
    tags.push_back(*going.tag);
  } else {
    KR_CO_TRY(const bool has_gone, co_await catalog_.delete_unneeded(going.repository, going.manifest));
    if (!has_gone) co_return false;
    removed("manifest").add();
    log::info("retention.manifest_removed", "repository={} manifest={}", going.repository, going.manifest);
  }
  bool has_gone = !going.tag;
  for (const NamedTag& tag : tags) {
    const auto expect = metadata::Expectation::at(tag.row.revision);
    const auto deleted =
        co_await catalog_.delete_tag(going.repository, tag.tag, expect, {.action = TagAction::kRetention});
    const Code code = deleted ? Code::kInternal : deleted.error().code;
    if (!deleted && code != Code::kNotFound && code != Code::kDenied) co_return std::unexpected(deleted.error());
    if (!deleted || deleted->lost()) continue;
    has_gone = true;
    removed("tag").add();
    log::info("retention.tag_removed", "tag={}:{} manifest={}", going.repository, tag.tag, tag.row.digest);
  }
  co_return has_gone;
}

}  // namespace kraken::upkeep
