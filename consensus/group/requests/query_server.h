#pragma once
// Runs queries against the local replicas' rows, for callers on this node and for peers.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/group/requests/shard_client.h"
#include "consensus/group/requests/view_queue.h"

namespace kraken::group {

class QueryServer {
 public:
  /// `corrupt` runs on the loop after a query has met an unreadable row.
  QueryServer(Context& context, const Topology& topology, Router& router, const ReplicaSet& replicas,
              ShardClient& client, const ViewQueue& views, std::function<void()> corrupt)
      : context_(context),
        topology_(topology),
        router_(router),
        replicas_(replicas),
        client_(client),
        views_(views),
        corrupt_(std::move(corrupt)) {}

  /// Nothing if another replica must answer: a row is unreadable, or `read_epoch` has ended. Any thread.
  std::optional<std::string> run(ShardId shard, std::string_view query, const ReadView& view,
                                 std::uint32_t read_epoch) const;
  void serve(const Origin& origin, const Replica& replica, Request request);

 private:
  Context& context_;
  const Topology& topology_;
  Router& router_;
  const ReplicaSet& replicas_;
  ShardClient& client_;
  const ViewQueue& views_;
  const std::function<void()> corrupt_;
};

}  // namespace kraken::group
