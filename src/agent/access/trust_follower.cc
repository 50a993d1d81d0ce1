#include "src/agent/access/trust_follower.h"

#include "src/base/file.h"
#include "src/base/log.h"
#include "src/registry/auth/review.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kTrustBytesMax = 256 << 20;
constexpr Duration kTrustPollEvery = 40s;

}  // namespace

TrustFollower::TrustFollower(net::Trust& trust, Cluster& cluster, net::FilePool& pool, std::filesystem::path file)
    : trust_(trust), cluster_(cluster), pool_(pool), file_(std::move(file)) {
  if (auto saved = parse_message<access::TrustUpdate>(file::read_all(file_, kTrustBytesMax).value_or("")))
    apply(*std::move(saved));  // the first poll replaces a bad copy
}

void TrustFollower::apply(access::TrustUpdate update) {
  trust_.set_revocations(update.revocations);
  trust_.set_nodes(update.nodes);
  applied_.emplace(std::move(update));
}

Result<bool> TrustFollower::take(const std::string& response, bool is_whole) {
  access::TrustList::Merged merged;
  if (is_whole) {
    KR_TRY(merged.all, parse_message<access::TrustUpdate>(response));
  } else {
    KR_TRY(merged, applied_->merge(response));
  }
  apply(std::move(merged.all));
  if (!merged.more) KR_CHECK(file::replace(file_, applied_->text()));
  return merged.more;
}

net::Task<void> TrustFollower::poll() {
  const std::size_t node = polls_++;
  const std::string version = applied_ ? applied_->version() : "";
  KR_CO_TRY(api::VerbatimJson response, co_await cluster_.call(api::kTracker.trust({}, version), node));
  const bool is_whole = response.text != access::TrustList::kAskForChanges;
  bool more = !response.text.empty();
  for (std::size_t round = 0; more && round < access::TrustList::kBuckets; ++round) {
    if (!is_whole) {
      if (!applied_) applied_.emplace();
      KR_CO_TRY(response, co_await cluster_.call(api::kTracker.trust_changes({}, applied_->checksums()), node));
    }
    KR_CO_TRY(more, co_await pool_.run([&] { return take(response.text, is_whole); }));
  }
  co_return Result<>();
}

net::Task<void> TrustFollower::poll_if_needed(const PeerAccess& peer_access) {
  if (peer_access.has_rights()) KR_CO_CHECK(co_await poll());
  co_return Result<>();
}

net::Worker TrustFollower::worker(const PeerAccess& peer_access) {
  return {.name = "agent.trust",
          .step = [this, &peer_access] { return poll_if_needed(peer_access); },
          .pause = [&peer_access] { return peer_access.is_known() ? kTrustPollEvery : Duration(1s); },
          .first = net::Worker::kAtOnce,
          .on_failure = {log::Level::kWarn, "agent.revocations_not_read"}};
}

}  // namespace kraken::agent
