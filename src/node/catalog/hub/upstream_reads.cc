#include "src/node/catalog/hub/upstream_reads.h"

namespace kraken::hub {

net::Task<std::string> UpstreamReads::find_or_read(std::string key, net::Task<std::string> read) {
  constexpr std::size_t kKeptBytesMax = 256 << 10;
  constexpr Duration kRetryAfter = std::chrono::seconds(3);
  const auto known = responses_.find(key, system_clock().wall());
  if (known && system_clock().wall() < known->fresh_until) co_return known->body;
  auto body = co_await std::move(read);
  if (body ? body->size() > kKeptBytesMax : body.error().code == Code::kCancelled) co_return body;
  const WallTime now = system_clock().wall();
  const WallTime fresh_until = now + (body ? fresh_for_ : kRetryAfter);
  if (!body && known && known->body) body = known->body;
  responses_.add(std::move(key), {body, fresh_until}, now + keep_for_, now);
  co_return body;
}

}  // namespace kraken::hub
