#include "src/node/health/repair_status.h"

#include "src/node/blobs/upkeep/hash_scrubber.h"
#include "src/node/blobs/upkeep/scrubber.h"
#include "src/node/health/status.h"
#include "src/node/upkeep/repair.h"

namespace kraken::health {
namespace {

HashingStatus hashing_status(const blobs::HashScrubber::Status& hashing) {
  const auto& after = hashing.position.after;
  return {.running = after.has_value(),
          .after = after ? std::optional(after->str()) : std::nullopt,
          .finished_unix = hashing.position.finished_at,
          .files = hashing.files,
          .corrupt = hashing.corrupt,
          .unreadable = hashing.unreadable};
}

ScrubStatus scrub_status(const blobs::ScrubberStatus& scrub) {
  return {scrub.running, scrub.rounds,  scrub.files,   scrub.orphans,
          scrub.left,    scrub.entered, scrub.missing, scrub.waits};
}

}  // namespace

RepairWork work_of(const upkeep::RepairStatus& status) {
  return {status.epoch,
          status.copies_left,
          status.bytes_left,
          status.let_go_left,
          status.without_copy,
          status.bytes_per_second,
          {status.waits_for.begin(), status.waits_for.end()}};
}

RepairStatus repair_status(const StatusDeps& deps) {
  const upkeep::RepairStatus status = deps.repair->status();
  return {work_of(status),
          status.shards_led,
          status.shards_satisfied,
          status.lost,
          status.copies_done,
          status.bytes_done,
          status.let_go_done,
          hashing_status(deps.hash_scrubber->status()),
          scrub_status(deps.scrubber->status()),
          status.led,
          status.pending};
}

}  // namespace kraken::health
