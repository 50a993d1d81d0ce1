#include "src/node/peers/pause_relay.h"

#include "src/api/binder.h"
#include "src/api/nodes.h"
#include "src/base/log.h"

namespace kraken::peers {
namespace {

constexpr std::size_t kNoticesAtOnce = 128;

net::Task<> receive_notice(const backend::Pauses& pauses, http::Exchange& exchange, backend::Pauses::Notice notice) {
  pauses.adopt(std::move(notice));
  return exchange.reply(204);
}

}  // namespace

PauseRelay::PauseRelay(backend::Pauses pauses, const Nodes& nodes, net::Executor loop)
    : pauses_(std::move(pauses)), nodes_(nodes), scope_(std::move(loop)) {
  pauses_.set_publisher(std::bind_front(&PauseRelay::publish, this));
}

void add_pauses_route(http::Router& router, const backend::Pauses& pauses) {
  const api::Binder serve(router, pauses);
  serve(api::kBetweenNodes.pause_backend, receive_notice);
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
  for (const Member& member : nodes_.members())
    if (member.label != nodes_.self() && !member.leaves) scope_.spawn("node.pause_notice", send(member.label, notice));
}

net::Task<void> PauseRelay::send(std::string label, backend::Pauses::Notice notice) {
  if (const auto sent = co_await nodes_.call(label, api::kBetweenNodes.pause_backend({}, notice)); !sent)
    log::debug("node.pause_not_sent", "to={} error=\"{}\"", label, sent.error().detail);
  co_return Result<>();
}

}  // namespace kraken::peers
