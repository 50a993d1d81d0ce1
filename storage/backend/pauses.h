#pragma once
// Keeps requests away from a backend that has refused their like (Error::refused). A pause lasts as long as the backend
// asked, or else doubles with each refusal. When it ends, one request at a time goes out until one is accepted.
// Copies share their pauses. Threads: any loop.

#include <functional>
#include <memory>

#include "src/core/backend_pause.h"
#include "src/net/task.h"

namespace kraken::backend {

class Pauses {
 public:
  /// What a refusal of a request would pause, for each kind of refusal. Empty: it is left to the caller.
  struct Keys {
    std::string object = {};
    std::string rate = {};
    std::string login = {};
    bool shares_denials = true;  // with the other nodes, as it does every other pause
  };

  using Notice = BackendPause;

  Pauses();
  /// The same pauses, with keys that are apart from other backends'.
  Pauses of_backend(const std::string& name) const;
  /// `publish` hears of each pause that begins or ends here. It may be null, and must not block or call this object.
  void set_publisher(std::function<void(Notice)> publish) const;
  void adopt(Notice notice) const;

  /// Waits for a short pause of the rate to end. During any other, fails as the refused request did.
  template <class T>
  net::Task<T> run(Keys keys, bool may_repeat, std::function<net::Task<T>()> request) const {
    const MonotonicTime deadline = system_clock().monotonic() + kWaitMax;
    for (int attempts = 1;; ++attempts) {
      KR_CO_CHECK(co_await admit(keys, deadline));
      auto result = co_await request();
      const bool is_limited = !result && result.error().refused == Refused::kRate;
      record(keys, result ? nullptr : &result.error());
      if (!is_limited || !may_repeat || attempts == kAttemptsMax) co_return result;
    }
  }

  /// The steps of `run`. `error` is null after a success; a refusal that begins a pause becomes Refused::kPaused.
  net::Task<void> admit(Keys keys, MonotonicTime deadline = system_clock().monotonic() + kWaitMax) const;
  void record(const Keys& keys, Error* error) const;

  /// Stands for a credential in a key, so that a new one is tried at once. Too short to confirm a guess.
  static std::string mark_of(std::string_view secret);

  static constexpr int kAttemptsMax = 3;

 private:
  static constexpr Duration kWaitMax = std::chrono::milliseconds(1500);
  struct State;
  std::shared_ptr<State> state_;
  std::string prefix_;
};

}  // namespace kraken::backend
