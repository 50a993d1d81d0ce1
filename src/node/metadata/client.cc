#include "src/node/metadata/client.h"

#include <algorithm>
#include <cstring>
#include <span>

#include "src/base/abbreviate.h"
#include "src/base/rng.h"
#include "src/node/metadata/available.h"
#include "src/node/metadata/catalog.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/protected_tags.h"
#include "src/node/metadata/quota_port.h"
#include "src/net/parallel.h"

namespace kraken::metadata {
namespace {

std::uint64_t kernel_random() {
  std::uint64_t bits = 0;
  random_bytes(std::as_writable_bytes(std::span(&bits, 1)));
  return bits;
}

}  // namespace

Client::Client(Port& port, Shards shards, const BlockList& blocks, ClientOptions options)
    : port_(port), shards_(shards), blocks_(blocks), options_(std::move(options)), lack_(std::make_shared<QuorumLack>()) {
  if (!options_.random) options_.random = kernel_random;
}

PushId Client::new_mark() const { return {Duration::zero(), options_.random()}; }

PushId Client::new_push(Duration repository_time) const { return {repository_time, options_.random()}; }

// ---- the two ways in

net::Task<state::Outcome> Client::submit(std::optional<ShardId> shard, std::string_view name, bool is_new, std::string command) {
  KR_CO_CHECK(may_propose());
  if (is_new && !is_upgrade_finished())
    co_return fail(Code::kUnavailable, "{} is unavailable until the upgrade is finished; upgrade every node, then run `kraken rollout finish`", name);
  if (!shard) co_return fail(Code::kInternal, "{}: the command needs an explicit shard", name);
  KR_CO_TRY(const std::string result, co_await port_.propose(*shard, std::move(command), options_.write_deadline));
  co_return state::decode_outcome(result);
}

net::Task<std::string> Client::query(ShardId shard, std::string query, Read read) {
  return port_.query(shard, std::move(query), read, options_.read_deadline);
}

// ---- tags and manifests

namespace {

Result<TagFound> tag_found(std::string_view bytes) {
  KR_TRY(auto answer, answer_in<state::PushedTagAnswer>(bytes));
  TagFound found;
  if (!answer.pushed_as.empty()) {
    KR_TRY(found.pushed_as, DigestName::parse(answer.pushed_as));
  }
  if (answer.row && answer.row->tombstone)
    found.tombstone = true;
  else
    found.row = std::move(answer.row);
  return found;
}

}  // namespace

net::Task<TagFound> Client::get_tag(Repository repository, TagName tag, Read read) {
  const ShardId shard = shards_.of(repository);
  std::string question = state::codec::encode_message(state::GetPushedTag{std::move(repository), std::move(tag)});
  KR_CO_TRY(auto answer, co_await query(shard, std::move(question), read));
  co_return tag_found(answer);
}

net::Task<StaleTag> Client::get_tag_stale(Repository repository, TagName tag) {
  const ShardId shard = shards_.of(repository);
  std::string bytes = state::codec::encode_message(state::GetPushedTag{std::move(repository), std::move(tag)});
  KR_CO_TRY(auto stale, co_await port_.query_stale(shard, std::move(bytes), options_.read_deadline));
  StaleTag tagged;
  KR_CO_TRY(tagged.found, tag_found(stale.result));
  tagged.how = {.index = stale.index, .age = stale.age};
  co_return tagged;
}

TagTasks Client::tasks_of(const Repository& repository, const std::vector<TagName>& tags) const {
  TagTasks tasks;
  tasks.write_back = tags.empty() ? backing(repository, std::nullopt).writes
                                  : std::ranges::any_of(tags, [&](const TagName& tag) { return backing(repository, tag).writes; });
  return tasks;
}

std::vector<std::string> Client::remotes_of(const Change& change) const {
  return options_.remotes ? options_.remotes(change) : std::vector<std::string>();
}

PushStamp Client::here() const {
  const auto since = std::chrono::duration_cast<std::chrono::milliseconds>(system_clock().wall().time_since_epoch());
  return {.time_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(since.count(), 0)),
          .cluster = options_.cluster ? options_.cluster() : std::string()};
}

Provenance Client::local_change() const {
  if (options_.clock == nullptr) return {};
  const auto time_ms = options_.clock->wall().time_since_epoch() / std::chrono::milliseconds(1);
  return {Origin::kPushed, static_cast<std::uint64_t>(std::max<std::int64_t>(time_ms, 0))};
}

Provenance Client::replicated_change(std::uint64_t time_ms) const {
  if (options_.clock == nullptr) return {};
  return {Origin::kReplicated, time_ms > PushStamp::kUnknownTime ? time_ms : 0};
}

state::TagChange Client::tag_change(TagAction usual, const RequestInfo& request) const {
  const Provenance now = local_change();
  if (!now.is_recorded()) return {};
  return {.action = request.action == TagAction::kUnknown ? usual : request.action, .time_ms = now.time_ms, .actor = request.actor};
}

template <class Delete>
net::Task<state::Outcome> Client::propose_deletion(Delete command, std::string reference, RequestInfo request) {
  command.change = tag_change(TagAction::kDelete, request);
  if constexpr (std::same_as<Delete, state::DeleteManifest>) command.releases = command.releases && quota_of(command.repository) != nullptr;
  if (!options_.remotes) return propose(command);
  constexpr bool kIsTag = std::same_as<Delete, state::DeleteTag>;
  // With a manifest go its tags, whose names only the entry knows: whoever runs a task sees whether it is the remote's.
  const bool is_for_all = !kIsTag || names_subject(reference);
  Change change{.repository = command.repository, .reference = std::move(reference), .has_subject = is_for_all, .is_delete = true, .request = std::move(request)};
  state::ToldDelete told{.here = here(), .remotes = remotes_of(change)};
  if constexpr (kIsTag) {
    return propose(state::DeleteTagTold{std::move(command), std::move(told)});
  } else {
    return propose(state::DeleteManifestTold{std::move(command), std::move(told)});
  }
}

net::Task<TagWritten> Client::delete_tag(Repository repository, TagName tag, Expectation expect, bool tombstone, RequestInfo request) {
  tombstone = tombstone || backing(repository, tag).hides;
  KR_CO_CHECK(co_await prepare_tag_change(*this, repository, tag));
  KR_CO_CHECK(co_await may_delete(*this, repository, tag));
  const std::string what = fmt::format("delete of tag {}:{}", repository.str(), tag.str());
  auto proposing = propose_deletion(state::DeleteTag{repository, tag, expect, tombstone, remembers()}, tag.str(), std::move(request));
  KR_CO_TRY(auto outcome, co_await std::move(proposing));
  TagWritten written;
  if (outcome.refusal == state::Refusal::kRevision) {
    written.row = std::move(outcome.tag);
    co_return written;
  }
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, what));
  written.done = true;
  co_return written;
}

net::Task<TagsPage> Client::list_tags(Repository repository, std::string after, std::uint32_t limit) {
  const ShardId shard = shards_.of(repository);
  state::ListTags question{std::move(repository), std::move(after), limit};
  KR_CO_TRY(auto answer, co_await ask(shard, std::move(question), Read::kLinearizable));
  co_return TagsPage{answer.repository_known, std::move(answer.tags), answer.more};
}

// Names are spread evenly, so each shard is asked for a little more than its share, and again if that was too few.
net::Task<RepositoriesPage> Client::list_repositories(std::string after, std::uint32_t limit) {
  limit = std::min(limit, state::kPageMax);
  RepositoriesPage page;
  std::vector<std::pair<ShardId, std::string>> open;
  for (std::uint32_t i = 0; i < shards_.count(); ++i) open.emplace_back(shards_.at(i), after);
  for (std::uint32_t each = limit / shards_.count() + 2; !open.empty(); each *= 2) {
    std::vector<net::Task<state::RepositoriesAnswer>> questions;
    for (const auto& [shard, last] : open) questions.push_back(ask(shard, state::ListRepositories{last, each}, Read::kLinearizable));
    auto answers = co_await net::parallel(std::move(questions), 32);
    const auto asked = std::exchange(open, {});
    for (std::size_t i = 0; i < answers.size(); ++i) {
      KR_CO_TRY(auto answer, std::move(answers[i]));
      if (answer.more) open.emplace_back(asked[i].first, answer.repositories.back().str());
      std::ranges::move(answer.repositories, std::back_inserter(page.repositories));
    }
    std::ranges::sort(page.repositories);
    if (page.repositories.size() <= limit) continue;
    page.more = true;
    std::erase_if(open, [&](const auto& shard) { return shard.second >= page.repositories[limit].str(); });
  }
  if (page.more) page.repositories.resize(limit);
  co_return page;
}

net::Task<ManifestFound> Client::get_manifest(Repository repository, Digest manifest, Read read) {
  const ShardId shard = shards_.of(repository);
  state::GetManifest question{std::move(repository), manifest};
  KR_CO_TRY(auto answer, co_await ask(shard, std::move(question), read));
  ManifestFound found;
  if (answer.row && answer.row->tombstone)
    found.tombstone = std::move(answer.row);
  else
    found.row = std::move(answer.row);
  co_return found;
}

net::Task<state::ReferrersAnswer> Client::list_referrers(Repository repository, Digest subject, std::optional<Digest> after) {
  const ShardId shard = shards_.of(repository);
  state::ListReferrers question{std::move(repository), subject, after};
  co_return co_await ask(shard, std::move(question), Read::kLinearizable);
}

net::Task<> Client::index_referrers(Repository repository) {
  for (int i = 0; i < 4; ++i) {
    state::IndexReferrers command{repository};
    KR_CO_TRY(const auto outcome, co_await propose(command));
    if (outcome.removed < state::kIndexedAtOnce) break;
  }
  co_return Result<>{};
}

net::Task<> Client::clear_tombstone(Repository repository, TagName tag, std::uint64_t revision) {
  state::ClearTombstone command{std::move(repository), std::move(tag), std::nullopt, revision};
  KR_CO_TRY(const auto outcome, co_await propose(command));
  if (outcome.done() || outcome.refusal == state::Refusal::kNoTombstone) co_return Result<>();
  co_return std::unexpected(state::error_of(outcome, "tombstone"));
}

net::Task<std::vector<std::string>> Client::list_tombstones(Repository repository, std::string after,
                                                            std::string until) {
  std::vector<std::string> names;
  const ShardId shard = shards_.of(repository);
  state::ListTombstones question{std::move(repository), std::move(after), std::move(until)};
  KR_CO_TRY(const auto answer, co_await ask(shard, std::move(question), Read::kLinearizable));
  for (const state::NamedTag& tag : answer.tags) names.push_back(tag.tag.str());
  co_return names;
}

net::Task<std::optional<Digest>> Client::get_elsewhere(Repository repository, TagName tag) {
  const ShardId shard = shards_.of(repository);
  state::GetElsewhere question{std::move(repository), std::move(tag)};
  KR_CO_TRY(const auto answer, co_await ask(shard, std::move(question), Read::kLocal));
  co_return answer.row ? std::optional(answer.row->digest) : std::nullopt;
}

net::Task<std::uint32_t> Client::delete_manifest(Repository repository, Digest manifest, bool tombstone, RequestInfo request, bool releases) {
  tombstone = tombstone || backing(repository, std::nullopt).hides;
  const std::string what = fmt::format("delete of manifest {}@{}", repository.str(), manifest.str());
  KR_CO_CHECK(co_await prepare_manifest_delete(*this, repository, manifest));
  // An index that was stored without `listed` rows keeps what it lists once it has them.
  state::ListReferrers question{repository, manifest, std::nullopt, 1};
  KR_CO_TRY(const auto seen, co_await ask(shards_.of(repository), std::move(question), Read::kLinearizable));
  if (!seen.indexed) KR_CO_CHECK(co_await index_referrers(repository));
  KR_CO_TRY(auto tags, co_await tags_that_may_go(*this, repository, manifest));
  state::DeleteManifest command{repository, manifest, false, tombstone, {.tags = std::move(tags), .remember = remembers()}, local_change()};
  command.releases = releases;
  auto proposing = propose_deletion(std::move(command), manifest.str(), std::move(request));
  KR_CO_TRY(auto outcome, co_await std::move(proposing));
  if (outcome.refusal == state::Refusal::kReferenced)
    co_return fail(Code::kConflict, "index {} of this repository references the manifest; delete the index first", outcome.detail);
  if (outcome.refusal == state::Refusal::kTagged)
    co_return fail(Code::kUnavailable, "{}: it was tagged {} at the same time; try again", what, outcome.detail);
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, what));
  co_return outcome.removed;
}

QuotaPort* Client::quota_of(const Repository& repository) const {
  return options_.quotas != nullptr && options_.quotas->covers(repository) ? options_.quotas : nullptr;
}

net::Task<bool> Client::delete_unneeded(Repository repository, Digest manifest, bool releases) {
  KR_CO_CHECK(co_await prepare_manifest_delete(*this, repository, manifest));
  const bool tombstone = backing(repository, std::nullopt).hides;
  state::DeleteManifest command{repository, manifest, true, tombstone, {.tags = {}, .is_detached = true}, local_change()};
  command.releases = releases;
  auto proposing = propose_deletion(std::move(command), manifest.str());
  KR_CO_TRY(const auto outcome, co_await std::move(proposing));
  using state::Refusal;
  const bool is_needed = outcome.refusal == Refusal::kTagged || outcome.refusal == Refusal::kReferenced;
  if (!outcome.done() && !is_needed && outcome.refusal != Refusal::kNoManifest)
    co_return std::unexpected(state::error_of(outcome, "delete of manifest " + manifest.str()));
  co_return outcome.done();
}

// ---- tasks

net::Task<state::TasksAnswer> Client::list_tasks(ShardId shard, state::ListTasks query, Read read) {
  auto answer = co_await ask(shard, std::move(query), read);
  co_return answer;
}

net::Task<state::Task> Client::claim_task(ShardId shard, state::TaskKey key, std::uint64_t revision,
                                          std::string claimant, Duration lasts) {
  state::ClaimTask command{key, revision, std::move(claimant), lasts};
  KR_CO_TRY(auto outcome, co_await propose_to(shard, command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, fmt::format("claim of task {}", key.id())));
  if (!outcome.task) co_return fail(Code::kInternal, "claim of task {}: the outcome has no task", key.id());
  co_return state::Task{key, *std::move(outcome.task)};
}

net::Task<> Client::finish_task(ShardId shard, state::TaskKey key, std::uint64_t revision) {
  state::FinishTask command{key, revision};
  KR_CO_TRY(auto outcome, co_await propose_to(shard, command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, fmt::format("end of task {}", key.id())));
  co_return Result<>();
}

net::Task<> Client::postpone_task(ShardId shard, state::TaskKey key, std::uint64_t revision, Duration delay,
                                  std::string error) {
  state::PostponeTask command{key, revision, delay, abbreviate(error, state::kTaskErrorBytesMax)};
  KR_CO_TRY(auto outcome, co_await propose_to(shard, command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, fmt::format("delay of task {}", key.id())));
  co_return Result<>();
}

net::Task<> Client::add_task(ShardId shard, state::TaskRow task, Duration delay) {
  const std::string what = fmt::format("new task {}", state::name(task.kind));
  state::AddTask command{std::move(task), delay};
  KR_CO_TRY(auto outcome, co_await propose_to(shard, command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, what));
  co_return Result<>();
}

net::Task<Duration> Client::tick(ShardId shard) {
  state::Tick command;
  KR_CO_TRY(auto outcome, co_await propose_to(shard, command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "tick"));
  co_return outcome.now;
}

net::Task<Duration> Client::time(ShardId shard, Read read) {
  state::GetTime question;
  KR_CO_TRY(auto answer, co_await ask(shard, question, read));
  co_return answer.now;
}

// ---- peers

net::Task<> Client::announce(ShardId shard, state::PeerBatch batch) {
  KR_CO_TRY(auto outcome, co_await propose_to(shard, batch));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "peer batch"));
  co_return Result<>();
}

net::Task<state::PeersAnswer> Client::list_peers(ShardId shard, state::ListPeers query, Read read) {
  auto answer = co_await ask(shard, std::move(query), read);
  co_return answer;
}

}  // namespace kraken::metadata
