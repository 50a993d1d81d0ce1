#include "src/node/upkeep/garbage_run.h"

#include <set>

#include "src/net/parallel.h"
#include "src/node/blobs/backends/backing.h"
#include "src/node/metadata/pages.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken::upkeep {
namespace {

using metadata::BlobState;
using metadata::Read;

constexpr std::size_t kAtOnce = 16;

/// Whether it came to what was to be expected.
net::Task<bool> collect(metadata::Client& metadata, Collector collector, DueGarbage due) {
  const Digest digest = due.task.row.digest;
  auto collecting = collector(std::move(due.task));
  const auto collected = co_await std::move(collecting);
  const Code code = collected ? Code::kInternal : collected.error().code;
  if (!collected && code != Code::kNotFound && code != Code::kConflict) co_return std::unexpected(collected.error());
  KR_CO_TRY(const auto found, co_await metadata.blobs.get(digest));
  co_return due.goes ? !found.row : found.row && found.row->state == BlobState::kCondemned;
}

DueGarbage garbage_of(const metadata::state::UnneededBlob& blob) {
  DueGarbage one{.task = {.key = *blob.task, .row = {}}, .bytes = blob.size, .goes = blob.condemned_at.has_value()};
  one.task.row.kind = metadata::state::TaskKind::kCollect;
  one.task.row.digest = blob.digest;
  one.task.row.revision = blob.revision;
  return one;
}

net::Task<void> shorten_hold(metadata::Client& metadata, Digest digest, Duration hold) {
  KR_CO_CHECK(co_await metadata.propose(metadata::state::ShortenHold{digest, hold}));
  co_return Result<>();
}

/// Returns false if no other repository has the blob.
net::Task<bool> leave_to_others(metadata::Client& metadata, Digest digest, const RepositoryPattern& pattern) {
  KR_CO_TRY(const auto users, co_await metadata.blobs.get_users(digest));
  if (is_only_in(pattern, users)) co_return false;
  for (const auto& user : users)
    if (pattern.matches(user.repository))
      KR_CO_CHECK(co_await metadata.propose(metadata::state::Disown{digest, user.repository}));
  co_return true;
}

net::Task<void> release_upload(metadata::Client& metadata, metadata::state::KeptUpload upload,
                               const RepositoryPattern& pattern) {
  KR_CO_TRY(const bool is_shared, co_await leave_to_others(metadata, upload.digest, pattern));
  if (is_shared) co_return Result<>();
  const metadata::state::ReleaseUpload command{upload.digest, upload.repository, metadata.options().hold};
  KR_CO_CHECK(co_await metadata.propose(command));
  co_return Result<>();
}

net::Task<void> end_hold_if_only_in(metadata::Client& metadata, Digest digest, const RepositoryPattern& pattern,
                                    std::set<Digest>& ended) {
  KR_CO_TRY(const bool is_shared, co_await leave_to_others(metadata, digest, pattern));
  if (is_shared) co_return Result<>();
  ended.insert(digest);
  co_return co_await shorten_hold(metadata, digest, {});
}

}  // namespace

bool is_only_in(const RepositoryPattern& pattern, const std::vector<metadata::state::BlobUser>& users) {
  return !users.empty() && users.size() < metadata::state::kBlobUsersMax &&
         std::ranges::all_of(users, [&](const auto& user) { return pattern.matches(user.repository); });
}

net::Task<void> apply_hold(metadata::Client& metadata, metadata::ShardId shard) {
  const Duration hold = metadata.options().hold;
  for (metadata::Pages pages(metadata, shard, metadata::state::ListUnneeded(), Read::kLinearizable);
       pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    std::vector<net::Task<>> changes;
    for (const auto& blob : page.blobs)
      if (blob.state == BlobState::kLive && blob.task->due > page.now + hold)
        changes.push_back(shorten_hold(metadata, blob.digest, hold));
    for (const auto& done : co_await net::parallel(std::move(changes), kAtOnce)) KR_CO_CHECK(done);
  }
  co_return Result<>();
}

net::Task<void> await_released(metadata::Client& metadata, metadata::ShardId shard) {
  const metadata::state::ListTasks query{
      .runnable = false, .kind = metadata::state::TaskKind::kRemoveRefs, .after = {}, .limit = 1};
  KR_CO_TRY(const Duration began, co_await metadata.tick(shard));
  for (const MonotonicTime end = system_clock().monotonic() + std::chrono::minutes(10);
       system_clock().monotonic() < end;) {
    KR_CO_TRY(const auto page, co_await metadata.tasks.list(shard, query, Read::kLinearizable));
    if (page.tasks.empty() || page.tasks.front().key.due > began) co_return Result<>();
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(500)));
  }
  co_return fail(Code::kUnavailable, "deleted images still hold their blobs; see `kraken task ls`");
}

net::Task<std::vector<metadata::state::KeptUpload>> kept_uploads(metadata::Client& metadata, metadata::ShardId shard,
                                                                 RepositoryPattern pattern) {
  std::vector<metadata::state::KeptUpload> found;
  const auto add = [&](metadata::state::KeptUpload& upload) {
    // `kraken repair images` gives a recovered blob back to its images.
    if (pattern.matches(upload.repository) && upload.repository.str() != blobs::kRecoveredRepository)
      found.push_back(std::move(upload));
  };
  const metadata::Pages pages(metadata, shard, metadata::state::ListKeptUploads(), Read::kLinearizable);
  KR_CO_CHECK(co_await for_each_row(pages, add));
  co_return found;
}

net::Task<void> free_now(metadata::Client& metadata, metadata::ShardId shard, RepositoryPattern pattern,
                         Collector collector, DuePage freed) {
  constexpr int kPassesMax = 4;  // one condemns and one deletes, unless the shard's leader takes the task meanwhile
  KR_CO_TRY(const auto uploads, co_await kept_uploads(metadata, shard, pattern));
  std::vector<net::Task<>> releases;
  releases.reserve(uploads.size());
  for (const auto& upload : uploads) releases.push_back(release_upload(metadata, upload, pattern));
  for (const auto& done : co_await net::parallel(std::move(releases), kAtOnce)) KR_CO_CHECK(done);
  for (metadata::Pages pages(metadata, shard, metadata::state::ListUnneeded(), Read::kLinearizable);
       pages.has_next();) {
    const metadata::state::ListUnneeded query = pages.query();
    KR_CO_TRY(const auto page, co_await pages.next());
    std::set<Digest> chosen;
    std::vector<net::Task<>> changes;
    for (const auto& blob : page.blobs)
      if (blob.state != BlobState::kArriving)
        changes.push_back(end_hold_if_only_in(metadata, blob.digest, pattern, chosen));
    for (const auto& done : co_await net::parallel(std::move(changes), kAtOnce)) KR_CO_CHECK(done);
    for (int pass = 0; pass < kPassesMax && !chosen.empty(); ++pass) {
      KR_CO_TRY(const auto current, co_await metadata.blobs.list_unneeded(shard, query, Read::kLinearizable));
      std::vector<DueGarbage> due;
      for (const auto& blob : current.blobs)
        if (chosen.contains(blob.digest) && (blob.condemned_at || blob.task->due <= current.now))
          due.push_back(garbage_of(blob));
      KR_CO_TRY(due, co_await collect_now(metadata, collector, std::move(due)));
      std::erase_if(due, std::not_fn(&DueGarbage::goes));
      for (const DueGarbage& one : due) chosen.erase(one.task.row.digest);
      KR_CO_CHECK(co_await freed(std::move(due)));
    }
  }
  co_return Result<>();
}

net::Task<void> each_due(metadata::Client& metadata, metadata::ShardId shard, DuePage page) {
  KR_CO_CHECK(co_await metadata.tick(shard));  // a quiet shard's time stands still
  for (metadata::Pages pages(metadata, shard, metadata::state::ListUnneeded(), Read::kLinearizable);
       pages.has_next();) {
    KR_CO_TRY(const auto answer, co_await pages.next());
    std::vector<DueGarbage> found;
    for (const auto& blob : answer.blobs) {
      const bool is_condemned = blob.condemned_at.has_value();
      // A task that was put off, as while collection is disabled, holds up nothing whose grace is over.
      const Duration due = is_condemned ? *blob.condemned_at + metadata.options().grace : blob.task->due;
      if ((due > answer.now && !mutant(metadata::state::Mutant::kRunTakesEarly)) || blob.state == BlobState::kArriving)
        continue;
      found.push_back(garbage_of(blob));
    }
    if (!found.empty()) KR_CO_CHECK(co_await page(std::move(found)));
  }
  co_return Result<>();
}

net::Task<std::vector<DueGarbage>> collect_now(metadata::Client& metadata, Collector collector,
                                               std::vector<DueGarbage> due) {
  std::vector<net::Task<bool>> collecting;
  for (const DueGarbage& one : due) collecting.push_back(collect(metadata, collector, one));
  const auto results = co_await net::parallel(std::move(collecting), kAtOnce);
  std::vector<DueGarbage> done;
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (!results[i]) co_return std::unexpected(results[i].error());
    if (*results[i]) done.push_back(std::move(due[i]));
  }
  co_return done;
}

}  // namespace kraken::upkeep
