#include "src/node/replication/comparison.h"

#include <nlohmann/json.hpp>

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/node/metadata/client_ask.h"

namespace kraken::replication {
namespace {

constexpr std::uint32_t kPage = 100;
constexpr std::size_t kAtOnce = 8;

}  // namespace

net::Task<void> Comparison::run_now(jobs::Run& run) {
  return run.each_shard(content_.metadata().shards(), std::bind_front(&Comparison::compare_shard, this));
}

net::Task<void> Comparison::run_scheduled(jobs::Run& run, metadata::ShardId shard) {
  const std::string& remote = run.record.subject;
  const std::uint64_t before = run.record.counts["different"];
  const auto compared = co_await compare_shard(run, shard);
  if (!compared) log::info("replication.not_compared", "remote={} error=\"{}\"", remote, compared.error().detail);
  if (const std::uint64_t different = run.record.counts["different"] - before; different > 0)
    log::warn("replication.different", "remote={} values={} what=\"replicating them again\"", remote, different);
  co_return compared;
}

net::Task<void> Comparison::compare_shard(jobs::Run& run, metadata::ShardId shard) {
  const std::uint32_t index = shard.value() - 1U;  // shard 0 is the system group
  for (std::optional place = Place{.shard = index, .repository = {}, .tag = {}}; place && place->shard == index;) {
    KR_CO_CHECK(run.check());
    KR_CO_TRY(auto page, co_await next(run.record.subject, *std::move(place), !run.record.dry_run));
    run.record.counts["compared"] += page.compared;
    run.record.counts["different"] += page.differences.size();
    for (const Difference& one : page.differences)
      KR_CO_CHECK(co_await run.emit({{"value", one.value}, {"here", one.here}, {"there", one.there}}));
    place = std::move(page.next);
  }
  co_return Result<>();
}

net::Task<ComparedPage> Comparison::next(std::string remote, Place place, bool adds_tasks) {
  return net::on(loop_.executor(), look(std::move(remote), std::move(place), adds_tasks));
}

net::Task<ComparedPage> Comparison::look(std::string remote, Place place, bool adds_tasks) {
  KR_CO_TRY(const auto lane, replication_.lane(remote));
  const auto& shards = content_.metadata().shards();
  ComparedPage page;
  if (place.shard >= shards.count()) co_return page;
  const metadata::ShardId shard = shards.at(place.shard);
  auto looking = place.is_behind_tags ? untagged(shard, place) : tags(remote, shard, place, page);
  KR_CO_TRY(auto candidates, co_await std::move(looking));
  std::vector<net::Task<std::optional<Difference>>> compared;
  for (Candidate& candidate : candidates) {
    const Value& value = candidate.value;
    if (!value.subject && !lane->remote().matches(value.repository, value.reference())) continue;
    compared.push_back(compare(remote, std::move(candidate), adds_tasks));
  }
  page.compared += compared.size();
  auto results = co_await net::parallel(std::move(compared), kAtOnce);
  for (auto& result : results) {
    if (!result) co_return std::unexpected(std::move(result).error().within("remote " + remote));
    if (*result) page.differences.push_back(**std::move(result));
  }
  if (place.shard < shards.count()) page.next = std::move(place);
  co_return page;
}

net::Task<std::vector<Comparison::Candidate>> Comparison::tags(std::string remote, metadata::ShardId shard,
                                                               Place& place, ComparedPage& result) const {
  auto& metadata = content_.metadata();
  std::vector<Candidate> found;
  if (!place.is_in_repository) {
    metadata::state::ListRepositories question{place.repository, 1};
    KR_CO_TRY(const auto answer,
              co_await metadata::ask(metadata, shard, std::move(question), metadata::Read::kLinearizable));
    place.is_behind_tags = answer.repositories.empty();
    if (place.is_behind_tags) co_return found;
    place.repository = answer.repositories.front().str();
    place.tag.clear();
  }
  KR_CO_TRY(const Repository repository, Repository::parse(place.repository));
  KR_CO_TRY(const auto page, co_await metadata.tags.list(repository, place.tag, kPage));
  for (const auto& named : page.tags) {
    if (named.row.provenance.is_upstreams()) continue;
    Value value{.repository = repository, .tag = named.tag, .manifest = named.row.digest, .version = {}, .subject = {}};
    value.subject = metadata::subject_of(named.tag.str());
    found.push_back({.value = std::move(value), .revision = named.row.revision});
  }
  KR_CO_TRY(const auto lane, replication_.lane(remote));
  const auto wanted = std::ranges::count_if(
      found, [&](const Candidate& one) { return lane->remote().matches(repository, one.value.reference()); });
  if (wanted > 1 && wanted == std::ssize(page.tags)) {  // after an error, the tags are compared one by one
    const auto there = co_await lane->target().tags_checksum(repository, place.tag, page.tags.size());
    if (there && *there == metadata::checksum_of(page.tags)) result.compared = std::exchange(found, {}).size();
  }
  place.is_in_repository = page.more && !page.tags.empty();
  if (place.is_in_repository) place.tag = page.tags.back().tag.str();
  co_return found;
}

net::Task<std::vector<Comparison::Candidate>> Comparison::untagged(metadata::ShardId shard, Place& place) const {
  metadata::state::ListUntagged question{.after = place.manifest, .limit = kPage};
  KR_CO_TRY(auto answer,
            co_await metadata::ask(content_.metadata(), shard, std::move(question), metadata::Read::kLinearizable));
  std::vector<Candidate> found;
  for (auto& named : answer.manifests) {
    KR_CO_TRY(const auto row, co_await content_.manifest(named.repository, named.manifest));
    if (!row || row->provenance.is_upstreams()) continue;
    found.push_back({.value = {.repository = std::move(named.repository),
                               .tag = {},
                               .manifest = named.manifest,
                               .version = {},
                               .subject = row->subject}});
  }
  place.manifest = std::move(answer.last);
  if (!place.manifest) place = {.shard = place.shard + 1, .repository = {}, .tag = {}};
  co_return found;
}

net::Task<std::optional<Difference>> Comparison::compare(std::string remote, Candidate candidate,
                                                         bool adds_task) const {
  KR_CO_TRY(const auto lane, replication_.lane(remote));
  Target& target = lane->target();
  const Value& value = candidate.value;
  const Remote& to = lane->remote();
  KR_CO_TRY(const bool goes_there, co_await replication_.may_go(value, to));
  if (!goes_there) co_return std::nullopt;
  if (value.subject && !to.matches(value.repository, value.reference())) {
    KR_CO_TRY(const auto subject, co_await target.find(value.repository, value.subject->str()));
    if (!subject) co_return std::nullopt;
  }
  KR_CO_TRY(const auto there, co_await target.find(value.repository, value.reference()));
  if (there == value.manifest) co_return std::nullopt;
  // Only a Kraken cluster can tell whether its value is newer than one from a backup.
  if (adds_task && there && value.tag && to.cluster().empty()) {
    KR_CO_TRY(const auto here, co_await content_.metadata().tags.get(value.repository, *value.tag));
    adds_task = !here.row || here.row->provenance.origin != metadata::Origin::kRestored;
  }
  if (adds_task) KR_CO_CHECK(co_await replication_.add_task(remote, value, candidate.revision));
  co_return Difference{
      .value = value.str(), .here = value.manifest->str(), .there = there ? there->str() : std::string()};
}

}  // namespace kraken::replication
