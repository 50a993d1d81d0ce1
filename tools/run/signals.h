#pragma once
// Signals as events to wait for: SIGTERM and SIGINT stop a process in order, SIGHUP makes it read its configuration
// again.

#include <chrono>
#include <functional>

namespace kraken::tools {

/// Blocks SIGTERM and SIGINT in this thread and all that it starts. First thing in main, before any thread.
void block_stop_signals();

/// While it lives, they end the process at once: it waits for others, and has nothing open that wants an order. In the
/// thread that blocked them.
class StopEndsProcess {
 public:
  StopEndsProcess();
  ~StopEndsProcess();
  StopEndsProcess(const StopEndsProcess&) = delete;
  StopEndsProcess& operator=(const StopEndsProcess&) = delete;
};

/// SIGHUP as well, for who will wait with a `reload`. Whoever does not keeps what its parent chose: an end with the
/// terminal, or none (nohup).
void block_reload_signal();

/// Waits for SIGTERM or SIGINT, which must be blocked. False if neither came in time.
bool stops_within(std::chrono::nanoseconds timeout);

/// Makes wait_for_stop return, as SIGTERM does. From any thread.
void ask_for_stop();

/// Runs `reload` at each SIGHUP until one of the others comes; its name. A second one ends the process at once (exit
/// code 130); SIGHUP ends nothing, whenever it comes.
const char* wait_for_stop(const std::function<void()>& reload = {});

}  // namespace kraken::tools
