#include "src/agent/access/trust_follower.h"

#include "src/access/review.h"
#include "src/base/file.h"
#include "src/base/log.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kTrustBytesMax = 16 << 20;
constexpr Duration kTrustPollEvery = 40s;

}  // namespace

TrustFollower::TrustFollower(net::Trust& trust, Cluster& cluster, net::FilePool& pool, std::filesystem::path file)
    : trust_(trust), cluster_(cluster), pool_(pool), file_(std::move(file)) {
  if (const auto text = file::read_all(file_, kTrustBytesMax))
    (void)apply(*text);  // the first poll replaces a bad copy
}

Result<> TrustFollower::apply(const std::string& text) {
  KR_TRY(auto update, access::TrustUpdate::decode(text));
  trust_.set_revocations(std::move(update.revocations));
  trust_.set_nodes(std::move(update.nodes));
  applied_ = Digest::of(text).hex();
  return {};
}

net::Task<void> TrustFollower::poll() {
  KR_CO_TRY(const std::string text,
            co_await cluster_.post_tracker("/access/trust", applied_, polls_++, NodeRequest::Kind::kHeld));
  if (text.empty()) co_return Result<>{};
  KR_CO_CHECK(apply(text));
  co_return co_await pool_.run([&] { return file::replace(file_, text); });
}

net::Task<void> TrustFollower::run(const PeerAccess& peer_access) {
  for (;;) {
    if (peer_access.has_rights()) {
      const auto polled = co_await poll();
      if (!polled && polled.error().code == Code::kCancelled) co_return polled;
      if (!polled) log::debug("agent.revocations_not_read", "error=\"{}\"", polled.error().detail);
    }
    KR_CO_CHECK(co_await net::sleep_for(peer_access.is_known() ? kTrustPollEvery : Duration(1s)));
  }
}

}  // namespace kraken::agent
