// Cut-through: a blob that a client is still pushing. Only the node that takes the push knows of it, and the tracker
// does not say so: that somebody claims to push a digest gives no right to what a cache has under it.

#include <algorithm>

#include "http/url.h"
#include "src/agent/cluster.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"

namespace kraken::agent {
namespace {

constexpr Duration kAnswerWithin = std::chrono::milliseconds(500);  // a silent node delays a 404 by this
constexpr Duration kBytesWithin = std::chrono::minutes(1);          // the node gives up on a silent client before
constexpr Duration kPushLasts = std::chrono::hours(1);
constexpr std::size_t kAskedAtOnce = 32;

}  // namespace

net::Task<http::ClientResponse> Cluster::arriving(http::Method method, std::string ns, Digest digest) {
  Error outcome{Code::kNotFound, fmt::format("blob {} not found", digest.str())};
  if (!knows_origins()) co_return std::unexpected(std::move(outcome));
  KR_CO_TRY(const auto hosts, co_await hosts_.origins->in_order(digest.prefix()));
  std::vector<net::Task<http::ClientResponse>> questions;
  for (const net::HostPort& host : hosts) {
    http::ClientRequest request;
    request.method = method;
    request.host = host.host;
    request.port = host.port;
    request.target = fmt::format("/namespace/{}/blobs/{}/arriving", http::path_escape(ns), digest.str());
    request.idle_timeout = kBytesWithin;
    questions.push_back(net::with_deadline(kAnswerWithin, client_.send(std::move(request))));
  }
  for (auto& answer : co_await net::parallel(std::move(questions), kAskedAtOnce)) {
    if (answer && answer->status == 200 && answer->content_length) co_return std::move(answer);
    if (answer && answer->status == 202) outcome = {Code::kPending, digest.str() + " is being pushed"};
  }
  co_return std::unexpected(std::move(outcome));
}

net::Task<MetaInfo> Cluster::metainfo_after_push(std::string ns, Digest digest) {
  constexpr Duration kPauseMax = std::chrono::seconds(1);
  constexpr int kMissesMax = 3;  // in a row: a busy node may answer late, and the push may just have ended
  const MonotonicTime end = system_clock().monotonic() + kPushLasts;
  int misses = 0;
  for (Duration pause = std::chrono::milliseconds(20); system_clock().monotonic() < end;
       pause = std::min(pause * 2, kPauseMax)) {
    auto known = co_await metainfo(ns, digest);
    if (known || known.error().code != Code::kNotFound || misses == kMissesMax) co_return known;
    const auto push = co_await arriving(http::Method::kHead, ns, digest);
    misses = !push && push.error().code == Code::kPending ? 0 : misses + 1;
    KR_CO_CHECK(co_await net::sleep_for(pause));
  }
  co_return fail(Code::kUnavailable, "{} is still being pushed after an hour", digest.str());
}

}  // namespace kraken::agent
