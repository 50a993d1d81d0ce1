#include "src/node/backup/succession.h"

#include "src/node/blobs/service.h"

namespace kraken::backup {

net::Task<bool> has_replaced(Job& job, const Set& set) {
  KR_CO_TRY(const std::string ca, co_await job.pool.run([&] { return Result<std::string>(ca_sha256(job.cluster)); }));
  if (ca != set.ca_sha256 || (set.raft_port != 0 && set.raft_port != job.cluster.config.raft.port)) co_return false;
  const auto ring = job.cluster.blobs.ring();
  const auto taken = std::ranges::count_if(set.hashstate, [&](const std::string& line) {
    return std::ranges::any_of(ring->members(),
                               [&](const auto& member) { return line.contains(" " + member.host + " "); });
  });
  co_return 2 * taken > std::ssize(set.hashstate);
}

net::Task<bool> may_take_over(Job& job, const State& state) {
  if (job.request.take_over || !state.restoring) co_return true;
  if (state.restoring->is_rehearsal) co_return false;
  // Separate networks can have the same addresses.
  const auto location = co_await Location::open(job, Location::Access::kRead);
  if (!location && location.error().code == Code::kCancelled) co_return std::unexpected(location.error());
  if (!location || location->owner().cluster_id != state.predecessor) co_return true;
  co_return co_await location->is_inherited();
}

net::Task<> take_over_location(Job& job, const State& state) {
  if (job.cluster.config.backup.to.name().empty() || state.predecessor.empty()) co_return Result<>();
  auto location = co_await Location::open(job, Location::Access::kRead);
  if (location && location->owner().cluster_id == state.predecessor)
    location = co_await Location::open(job, Location::Access::kChange);
  if (location || location.error().code == Code::kNotFound) co_return Result<>();
  co_return co_await job.note("cannot take over the backup location: " + location.error().detail);
}

}  // namespace kraken::backup
