#include "src/node/backup/lease.h"

#include "src/node/metadata/state/shards.h"

namespace kraken::backup {
namespace {

constexpr std::uint64_t kLeaseSeconds = 30;

net::Task<std::uint64_t> replicated_seconds(metadata::Client& metadata) {
  KR_CO_TRY(const Duration now, co_await metadata.tick(metadata::kSystemShard));
  co_return static_cast<std::uint64_t>(now / std::chrono::seconds(1));
}

}  // namespace

net::Task<> acquire_lease(metadata::Client& metadata, Lease lease) {
  for (std::optional<std::uint64_t> seen;;) {
    KR_CO_TRY(const std::uint64_t now, co_await replicated_seconds(metadata));
    lease.expires = now + kLeaseSeconds;
    KR_CO_TRY(const State state, co_await update_state(metadata, [&](State& known) {
                const auto before = std::exchange(known.lease, lease);
                return !before || before->node == lease.node || before->expires < now;
              }));
    const Lease& held = *state.lease;
    if (held.node == lease.node) co_return Result<>();
    if (seen && *seen != held.expires)
      co_return fail(Code::kConflict, "{} is running `{}`; wait, or run `kraken backup cancel`", held.node,
                     held.operation);
    seen = held.expires;
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(500)));
  }
}

net::Task<> renew_lease(metadata::Client& metadata, std::string node) {
  KR_CO_TRY(const std::uint64_t now, co_await replicated_seconds(metadata));
  KR_CO_TRY(const State state, co_await update_state(metadata, [&](State& known) {
              if (!known.lease || known.lease->node != node) return false;
              known.lease->expires = now + kLeaseSeconds;
              return true;
            }));
  if (!state.lease || state.lease->node != node)
    co_return fail(Code::kConflict, "the operation's lease expired; run it again");
  if (state.lease->cancelled) co_return fail(Code::kConflict, "the operation was cancelled");
  co_return Result<>();
}

net::Task<> drop_expired_lease(metadata::Client& metadata) {
  KR_CO_TRY(const std::uint64_t now, co_await replicated_seconds(metadata));
  KR_CO_CHECK(co_await update_state(metadata, [&](State& known) {
    const auto before = std::exchange(known.lease, std::nullopt);
    return before && before->expires < now;
  }));
  co_return Result<>();
}

}  // namespace kraken::backup
