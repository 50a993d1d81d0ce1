#include "src/node/pause_relay.h"

#include "src/api/uber.h"
#include "src/base/json_fields.h"
#include "src/base/log.h"
#include "src/node/blobs/forward.h"

namespace kraken::node {
namespace {

constexpr std::size_t kNoticeBytesMax = 16 << 10;
constexpr std::size_t kNoticesAtOnce = 128;

net::Task<void> receive_notice(backend::Pauses pauses, http::Exchange& exchange) {
  KR_CO_TRY(const std::string body, co_await exchange.read_all(kNoticeBytesMax));
  auto notice = parse_message<backend::Pauses::Notice>(body);
  if (!notice) co_return std::unexpected(notice.error().as(Code::kInvalidArgument));
  pauses.adopt(*std::move(notice));
  co_return co_await exchange.reply(204);
}

}  // namespace

PauseRelay::PauseRelay(backend::Pauses pauses, http::Client& client, const ring::CurrentRing& ring, std::string self,
                       ring::Addresses addresses, net::Executor loop)
    : pauses_(std::move(pauses)),
      client_(client),
      ring_(ring),
      self_(std::move(self)),
      addresses_(std::move(addresses)),
      scope_(std::move(loop)) {
  pauses_.set_publisher(std::bind_front(&PauseRelay::publish, this));
}

void add_pauses_route(http::Router& router, const backend::Pauses& pauses) {
  router.add(api::kBetweenNodes.pause_backend, std::bind_front(receive_notice, pauses));
}

void PauseRelay::stop() {
  pauses_.set_publisher(nullptr);
  scope_.stop_and_wait();
}

void PauseRelay::publish(const backend::Pauses::Notice& notice) {
  const bool is_sent = scope_.size() < kNoticesAtOnce;
  if (notice.refusals > 0)
    log::info("backend.paused", "ms={} on_all_nodes={} error=\"{}\"", notice.milliseconds, is_sent, notice.detail);
  if (!is_sent) return;
  const std::string body = message_text(notice, -1);
  const auto ring = ring_.get();
  for (const ring::Member& member : ring->members())
    if (member.label != self_) scope_.spawn("node.pause_notice", send(member.label, body));
}

net::Task<void> PauseRelay::send(std::string label, std::string body) {
  const auto address = addresses_(label);
  if (!address) co_return Result<>();
  const api::Request call(api::kBetweenNodes.pause_backend);
  http::ClientRequest request;
  request.method = call.method;
  request.host = address->host;
  request.port = address->port;
  request.target = address->by_way ? blobs::passed_on(label, call.target) : call.target;
  request.body = std::move(body);
  request.timeout = std::chrono::seconds(5);
  if (const auto sent = co_await client_.send(std::move(request)); !sent)
    log::debug("node.pause_not_sent", "to={} error=\"{}\"", label, sent.error().detail);
  co_return Result<>();
}

}  // namespace kraken::node
