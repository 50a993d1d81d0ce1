#pragma once
// Scripted faults in a cluster that has converged. Unlike random faults, each has an outcome that must follow within a
// time limit.

#include <functional>
#include <string>
#include <vector>

#include "tests/sim/whole/handlers.h"

namespace kraken::sim::whole {

class Drills {
 public:
  /// `replace_disk` wipes a node and starts it again.
  Drills(World& world, Handlers& handlers, std::function<void(size_t node)> replace_disk);
  /// Does nothing unless the shard has three voters. The cluster must converge again afterwards.
  void run(Drill drill);

 private:
  void relay();
  void diverge();
  void dispute();
  void halt();
  void corrupt_all();
  void lose_syncs();
  void stall_read();
  void upgrade();

  void wait(Time time) { world_.events.run_until(world_.events.now() + time); }
  void await(const char* what, const std::function<bool()>& holds);
  void start(const Node& node, Handlers::What what, const std::string& tag, Time patience, Handlers::Done done);
  /// Repeats the request until it succeeds.
  void request(const Node& node, Handlers::What what, const std::string& tag = "t0");
  void write_and_read(const Node& node);
  void restart(Node& node);
  void stray(Node& node);

  World& world_;
  Handlers& handlers_;
  const std::function<void(size_t)> replace_disk_;
  const Repository repository_ = *Repository::parse("r0");
  const ShardId shard_ = world_.shards.of(repository_);
  std::vector<Node*> voters_;  // the leader first
  const char* invariant_ = "";
};

}  // namespace kraken::sim::whole
