#include "src/node/metadata/blob_rows.h"

#include "src/node/metadata/client_ask.h"

namespace kraken::metadata {
namespace {

// After its manifest was deleted a blob's references go by a task. Clients delete a manifest and then its layers.
constexpr Duration kReferencesGoWithin = std::chrono::seconds(1);
// An upload that takes longer to reach its stores begins that again.
constexpr Duration kPlacedWithin = std::chrono::seconds(10);

Result<BlobRow> blob_of(state::Outcome outcome, const std::string& what) {
  if (!outcome.done()) return std::unexpected(state::error_of(outcome, what));
  if (!outcome.blob) return fail(Code::kInternal, "{}: the outcome has no record", what);
  return *std::move(outcome.blob);
}

net::Task<BlobRow> blob_after(net::Task<state::Outcome> proposing, std::string what) {
  KR_CO_TRY(auto outcome, co_await std::move(proposing));
  co_return blob_of(std::move(outcome), what);
}

}  // namespace

net::Task<BlobFound> BlobRows::get(Digest digest, bool with_metainfo, Read read) {
  const ShardId shard = client_.shards().of(digest);
  // Asked in no repository's name, the row comes without a search for marks and references.
  auto asking = with_metainfo ? ask(client_, shard, state::GetBlob{digest, true}, read)
                              : ask(client_, shard, state::GetBlobIn{digest, Repository()}, read);
  KR_CO_TRY(auto answer, co_await std::move(asking));
  BlobFound found;
  found.row = std::move(answer.row);
  if (answer.metainfo) found.metainfo = answer.metainfo->metainfo(digest);
  found.now = answer.now;
  co_return found;
}

net::Task<BlobFound> BlobRows::get_in(Repository repository, Digest digest, Read read) {
  state::GetBlobIn question{digest, std::move(repository), client_.members_only()};
  KR_CO_TRY(auto answer, co_await ask(client_, client_.shards().of(digest), std::move(question), read));
  co_return BlobFound{.row = std::move(answer.row), .metainfo = std::nullopt, .now = answer.now};
}

net::Task<BlobRow> BlobRows::touch(Digest digest) { return renew(std::nullopt, digest); }

net::Task<BlobRow> BlobRows::touch_in(Repository repository, Digest digest) {
  return renew(std::move(repository), digest);
}

net::Task<BlobRow> BlobRows::renew(std::optional<Repository> in, Digest digest) {
  for (int tries = 0; tries < 3; ++tries) {
    auto reading = in ? get_in(*in, digest) : get(digest);
    KR_CO_TRY(auto found, co_await std::move(reading));
    if (!found.readable()) co_return fail(Code::kNotFound, "blob {}", digest);
    if (found.row->state == BlobState::kLive) co_return *std::move(found.row);
    state::Renew command{digest};
    KR_CO_TRY(auto outcome, co_await client_.propose(command));
    if (outcome.done() && outcome.blob) co_return *std::move(outcome.blob);
    // Refused: it went, or somebody else renewed it in between. The next read tells.
  }
  co_return fail(Code::kUnavailable, "blob {}: its record keeps changing", digest);
}

net::Task<BlobRow> BlobRows::mount(Repository repository, Digest digest) {
  KR_CO_TRY(auto found, co_await get_in(repository, digest));
  if (found.readable() && found.row->state == BlobState::kLive) co_return *std::move(found.row);
  state::Mount command{digest, std::move(repository)};
  KR_CO_TRY(auto outcome, co_await client_.propose(command));
  if (outcome.refusal == state::Refusal::kWrongState)
    outcome.refusal = state::Refusal::kNoRecord;  // a push that has not ended
  co_return blob_of(std::move(outcome), fmt::format("mount of {}", digest));
}

net::Task<std::vector<Repository>> BlobRows::get_members(Digest digest) {
  state::GetMembers question{digest};
  KR_CO_TRY(auto answer, co_await ask(client_, client_.shards().of(digest), question, Read::kLinearizable));
  co_return std::move(answer.repositories);
}

net::Task<std::vector<state::BlobUser>> BlobRows::get_users(Digest digest, Repository from, bool first_only,
                                                            Read read) {
  state::GetBlobUsers question{digest, std::move(from), first_only};
  KR_CO_TRY(auto answer, co_await ask(client_, client_.shards().of(digest), std::move(question), read));
  co_return std::move(answer.users);
}

net::Task<MetaInfo> BlobRows::get_metainfo(Digest digest) {
  const ShardId shard = client_.shards().of(digest);
  state::GetMetainfo question{digest};
  auto local = co_await ask(client_, shard, question, Read::kLocal);
  if (local && local->row) co_return local->row->metainfo(digest);
  KR_CO_TRY(auto answer, co_await ask(client_, shard, question, Read::kLinearizable));
  if (!answer.row) co_return fail(Code::kNotFound, "no blob {}", digest);
  co_return answer.row->metainfo(digest);
}

net::Task<BlobRow> BlobRows::arrive(Digest digest, PushId push, std::optional<Repository> repository,
                                    ArrivalOptions options) {
  state::Arrive begins;
  begins.digest = digest;
  begins.push = push;
  begins.mark_for = std::max(client_.options().hold, kPlacedWithin);
  auto proposing = client_.propose(
      state::ArriveIn{begins, std::move(repository).value_or(Repository()), options.is_kept, options.is_charged});
  co_return co_await blob_after(std::move(proposing), fmt::format("push of {}", digest));
}

net::Task<BlobCommitted> BlobRows::commit(state::Commit command) {
  const Digest digest = command.digest;
  MetaInfo ours = command.metainfo;
  command.mark_for = client_.options().hold;
  KR_CO_TRY(auto outcome, co_await client_.propose(command));
  const bool differs = outcome.metainfo_differs;
  KR_CO_TRY(BlobRow row, blob_of(std::move(outcome), fmt::format("push of {}", digest)));
  if (!differs) co_return BlobCommitted{std::move(row), std::move(ours)};
  KR_CO_TRY(MetaInfo theirs, co_await get_metainfo(digest));
  co_return BlobCommitted{std::move(row), std::move(theirs)};
}

net::Task<BlobRow> BlobRows::enter(Digest digest, Holder holder, std::uint64_t generation) {
  state::Enter command{digest, std::move(holder), generation};
  co_return co_await blob_after(client_.propose(command), fmt::format("enter as holder of {}", digest));
}

net::Task<BlobRow> BlobRows::leave(Digest digest, StoreId store, std::uint64_t generation,
                                   std::vector<StoreId> owners) {
  state::Leave command{digest, store, generation, std::move(owners)};
  co_return co_await blob_after(client_.propose(command), fmt::format("leave as holder of {}", digest));
}

net::Task<BlobRow> BlobRows::lost(Digest digest, StoreId store, std::uint32_t owners) {
  state::Lost command{digest, store, owners};
  co_return co_await blob_after(client_.propose(command), fmt::format("recording a lost replica of {}", digest));
}

net::Task<BlobRow> BlobRows::suspect(Digest digest, StoreId store) {
  state::Suspect command{digest, store};
  co_return co_await blob_after(client_.propose(command), fmt::format("recording a corrupt replica of {}", digest));
}

net::Task<BlobRow> BlobRows::backed(Digest digest, std::string backend) {
  state::Backed command{digest, std::move(backend)};
  co_return co_await blob_after(client_.propose(command), fmt::format("write-back of {}", digest));
}

net::Task<BlobRow> BlobRows::unbacked(Digest digest, std::string backend) {
  state::Unbacked command{digest, std::move(backend)};
  co_return co_await blob_after(client_.propose(command), fmt::format("recording that a backend lost {}", digest));
}

net::Task<> BlobRows::remove(Digest digest) {
  state::DeleteBlob command{digest};
  KR_CO_TRY(auto outcome, co_await client_.propose(command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, fmt::format("delete of {}", digest)));
  co_return Result<>();
}

net::Task<> BlobRows::remove_in(Repository repository, Digest digest) {
  if (client_.references_lost())
    co_return fail(Code::kUnsupported,
                   "blob deletion is disabled: this cluster recovered from quorum loss, so references may be missing");
  const MonotonicTime began = system_clock().monotonic();
  for (Duration pause = std::chrono::milliseconds(5);; pause *= 2) {
    state::DeleteIn command{digest, repository, client_.options().grace, client_.members_only()};
    KR_CO_TRY(const auto outcome, co_await client_.propose(command));
    if (outcome.done()) co_return Result<>();
    const auto needed_by = Digest::parse(outcome.detail);
    if (outcome.refusal != state::Refusal::kReferenced || !needed_by)
      co_return std::unexpected(state::error_of(outcome, fmt::format("delete of {}", digest)));
    KR_CO_TRY(const auto manifest, co_await client_.manifests.get(repository, *needed_by));
    if (manifest.row)
      co_return fail(Code::kConflict, "manifest {} of this repository references the blob; delete the manifest first",
                     *needed_by);
    // Deleted a moment ago, and a task takes its references away; or its push goes on.
    if (system_clock().monotonic() - began > kReferencesGoWithin)
      co_return fail(Code::kConflict, "manifest {} is being pushed, or was deleted a moment ago; try again",
                     *needed_by);
    KR_CO_CHECK(co_await net::sleep_for(pause));
  }
}

net::Task<> BlobRows::unref(Digest digest, state::RefName ref) {
  auto proposing = client_.propose(state::Unref{digest, ref, client_.options().hold, !ref.push.is_import()});
  KR_CO_TRY(const auto outcome, co_await std::move(proposing));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "removal of a reference"));
  co_return Result<>();
}

net::Task<state::UnneededAnswer> BlobRows::list_unneeded(ShardId shard, state::ListUnneeded query, Read read) {
  co_return co_await ask(client_, shard, std::move(query), read);
}

net::Task<state::NeedsAnswer> BlobRows::get_needs(Digest digest) {
  state::GetNeeds question{digest};
  co_return co_await ask(client_, client_.shards().of(digest), std::move(question), Read::kLinearizable);
}

net::Task<std::optional<BlobRow>> BlobRows::collect(state::Task task, std::optional<Duration> grace) {
  const Digest digest = task.row.digest;
  state::Collect command{digest, task.key, task.row.revision, grace.value_or(client_.options().grace),
                         client_.options().purged_backends};
  KR_CO_TRY(auto outcome, co_await client_.propose(command));
  if (!outcome.done())
    co_return std::unexpected(state::error_of(outcome, fmt::format("garbage collection of {}", digest)));
  co_return std::move(outcome.blob);
}

net::Task<std::optional<state::TaskKey>> BlobRows::get_purge(Digest digest, std::string backend) {
  state::GetPurge question{digest, std::move(backend)};
  KR_CO_TRY(const auto answer,
            co_await ask(client_, client_.shards().of(digest), std::move(question), Read::kLinearizable));
  co_return answer.row ? std::optional(answer.row->task) : std::nullopt;
}

net::Task<state::BlobsAnswer> BlobRows::list(ShardId shard, state::ListBlobs query, Read read) {
  co_return co_await ask(client_, shard, std::move(query), read);
}

}  // namespace kraken::metadata
