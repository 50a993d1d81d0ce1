#include "tools/run/signals.h"

#include <unistd.h>

#include <csignal>
#include <cstring>
#include <thread>

#include "tools/outcome.h"

namespace kraken::tools {
namespace {

sigset_t stop_signals() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  return set;
}

int wait_for(const sigset_t& set) {
  int number = 0;
  while (sigwait(&set, &number) != 0) {
  }
  return number;
}

}  // namespace

void block_stop_signals() {
  const sigset_t set = stop_signals();
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
}

StopEndsProcess::StopEndsProcess() {
  const sigset_t set = stop_signals();
  pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
}

StopEndsProcess::~StopEndsProcess() { block_stop_signals(); }

void block_reload_signal() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGHUP);
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
}

bool stops_within(std::chrono::nanoseconds timeout) {
  const sigset_t set = stop_signals();
  constexpr std::chrono::seconds kSecond{1};
  const timespec limit{.tv_sec = timeout / kSecond, .tv_nsec = (timeout % kSecond).count()};
  return sigtimedwait(&set, nullptr, &limit) > 0;
}

void ask_for_stop() { ::kill(::getpid(), SIGTERM); }

const char* wait_for_stop(const std::function<void()>& reload) {
  sigset_t set = stop_signals();
  if (reload) sigaddset(&set, SIGHUP);
  int number = wait_for(set);
  for (; number == SIGHUP; number = wait_for(set)) reload();
  // Whoever is impatient gets what he wants; what was acknowledged is on disk anyway.
  std::thread([] {
    wait_for(stop_signals());
    ::_exit(kExitInterrupted);
  }).detach();
  return number == SIGINT ? "SIGINT" : "SIGTERM";
}

}  // namespace kraken::tools
