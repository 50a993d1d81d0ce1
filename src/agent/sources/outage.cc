#include "src/agent/sources/outage.h"

#include "src/net/deadline.h"
#include "src/net/event.h"
#include "src/net/scope.h"

namespace kraken::agent {
namespace {

struct Search {
  bool has_begun = false;
  net::Latch ended{1};
  std::shared_ptr<p2p::Download> download;
};

net::Task<void> ask_peers(std::shared_ptr<Search> search, net::Task<OpenedBlob> opening) {
  const auto opened = co_await std::move(opening);
  if (opened) search->download = opened->download;
  search->ended.count_down();
  co_return Result<>{};
}

}  // namespace

net::Task<OpenedBlob> or_during_outage(Cluster& cluster, net::Task<OpenedBlob> through_nodes,
                                       net::Task<OpenedBlob> without_nodes) {
  const auto search = std::make_shared<Search>();
  net::Scope scope(co_await boost::asio::this_coro::executor);
  const auto begin_search = [&] {
    if (std::exchange(search->has_begun, true)) return;
    scope.spawn("agent.ask_peers", ask_peers(search, std::move(without_nodes)));
  };
  const auto is_worth_waiting = [&] {
    if (cluster.seems_down()) begin_search();
    return !search->download;
  };
  auto opened = co_await net::while_alive(is_worth_waiting, std::move(through_nodes), {});
  if (!opened && opened.error().code == Code::kUnavailable) {
    begin_search();
    (void)co_await search->ended.wait(NodeHealth::kDownAfter);
    if (search->download) opened = OpenedBlob{.download = search->download};
  }
  if (search->has_begun) (void)co_await scope.stop();
  co_return opened;
}

}  // namespace kraken::agent
