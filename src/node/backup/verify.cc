#include "src/node/backup/damage.h"
#include "src/node/backup/operations.h"
#include "src/node/backup/state.h"

namespace kraken::backup {
namespace {

struct Verification {
  Job& job;
  const Location& location;
  std::uint64_t percent;
  net::Pace pace{job.cluster.config.backup.bytes_per_second};
  Rng rng{random_seed()};
  Damage damage = {};
  std::uint64_t hashed = 0;

  net::Task<> read(const BlobRecord& blob) {
    KR_CO_CHECK(co_await location.check_size(blob));
    if (rng.below(100) >= percent) co_return Result<>();
    ++hashed;
    KR_CO_TRY(http::BodyReader reader, co_await location.store().open(blob_key(blob.digest)));
    co_return co_await consume(job, verified(job, std::move(reader), blob.digest, blob.size, &pace));
  }

  net::Task<> check(const BlobRecord& blob) {
    const auto checked = co_await read(blob);
    ++job.progress.items;
    if (checked || !is_damage(checked.error())) co_return checked;
    damage.add(blob.digest, checked.error().code == Code::kNotFound ? "is missing" : "is corrupt");
    // The next backup notices a wrong size by itself.
    if (checked.error().code == Code::kDigestMismatch)
      KR_CO_CHECK(co_await location.stamp(blob.digest.hex(), "damaged"));
    co_return Result<>();
  }
};

}  // namespace

net::Task<VerifyResult> verify(Job& job) {
  const std::uint64_t percent = job.request.sample.value_or(100);
  if (percent > 100) co_return fail(Code::kInvalidArgument, "the sample must be from 0% to 100%");
  KR_CO_TRY(const Location location, co_await Location::open(job, Location::Access::kRead));
  KR_CO_TRY(const Set set, co_await location.select());
  const std::string& id = set.summary.id;
  KR_CO_TRY(Contents contents, co_await location.load(set));
  for (const Parts& parts : {contents.repositories, contents.aliases, contents.settings})
    KR_CO_CHECK(co_await job.visit(parts, [](const Records&) { return Result<>(); }));
  KR_CO_TRY(const auto backends, co_await report_dependencies(job, set.summary, contents));

  job.progress = {.phase = "verifying blobs"};
  Verification verification{.job = job, .location = location, .percent = percent};
  KR_CO_CHECK(co_await job.scan(contents.blobs, [&](Records& records) {
    return for_each_item(records.blobs, kBlobsAtOnce, [&](const BlobRecord& blob) { return verification.check(blob); });
  }));
  if (verification.damage.blobs() > 0) {
    KR_CO_TRY(contents.damage.emplace_back(), co_await verification.damage.report(job, contents.repositories));
  }

  const bool is_damaged = !contents.damage.empty();
  if (is_damaged || percent == 100) {  // a clean sample proves too little
    KR_CO_CHECK(co_await location.stamp(id, is_damaged ? "damaged" : "verified"));
    KR_CO_CHECK(co_await update_state(job.metadata, [&](State& state) {
      if (!is_damaged) state.verified_at = unix_now();
      for (Recent& recent : state.recent)
        if (recent.summary.id == id)
          recent = {recent.summary, is_damaged ? recent.verified_at : state.verified_at, is_damaged};
      return set.source.cluster_id == job.metadata.here().cluster;
    }));
  }
  if (is_damaged)
    co_return fail(Code::kCorrupt,
                   "backup {} is damaged: {}. `kraken backup create` replaces damaged blobs that the cluster still has",
                   id, fmt::join(contents.damage, "; "));
  co_return VerifyResult{id, set.summary.blobs, verification.hashed, job.progress.bytes, backends};
}

}  // namespace kraken::backup
