#pragma once
// Runs an Engine in production: owns its loop, threads, sockets and files, and stops them in order.

#include <atomic>
#include <functional>

#include "consensus/group/engine/engine.h"
#include "consensus/group/runtime/snapshots.h"
#include "consensus/group/runtime/threads.h"
#include "consensus/group/runtime/transport.h"
#include "src/net/file_pool.h"
#include "src/net/timer.h"

namespace kraken::group {

class Runtime final : private Scheduler, private Workers {
 public:
  /// REQUIRES: `loaded` comes from record_start().
  Runtime(const NodeOptions& options, StateMachine& machine, kv::Store& store, const LoadedIdentity& loaded);
  ~Runtime() override { stop(false, false); }

  Engine& engine() { return engine_; }
  Result<> start(net::Acceptor acceptor);
  /// Runs `work` on the loop and waits for it. False, without running it, once the loop has ended. Any thread.
  bool on_loop(const std::function<void()>& work);
  /// See Node::drain. Not on the loop.
  void drain();
  /// `hand_off` drains first. `drop` discards queued writes, as a power cut would. Not on the loop.
  void stop(bool hand_off, bool drop);

 private:
  void wake() override;
  void wake_after(Duration delay) override;
  bool read(Work work) override { return readers_.post(std::move(work)); }
  bool repair(Work work) override { return repairer_.post(std::move(work)); }
  Result<kv::DiskGuard::State> check_space() override { return disk_guard_.look(); }

  Transport::Callbacks transport_callbacks();
  net::Task<Welcome> greet(Hello hello);
  net::Task<void> welcomed(std::size_t peer, Welcome welcome);

  const Clock& clock_;
  std::atomic<bool> stopped_{false};
  SystemMachine machine_;
  kv::DiskGuard disk_guard_;
  net::Loop loop_{"raft"};
  net::Timer timer_{loop_.context()};
  Snapshots snapshots_;
  net::FilePool repairer_{1, 1, "raft/mend"};
  net::FilePool readers_{1, 4096, "raft/read"};
  LogThread writer_;
  ApplyThread applier_;
  Transport transport_;
  Engine engine_;
};

}  // namespace kraken::group
