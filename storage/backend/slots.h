#pragma once
// Slots: how many blobs, or parts of them, are on their way to and from one service at once. Whoever finds none free
// waits in line. A service that is asked for too much says so: then there are half as many, and one more with each
// second that passes.
//
// Waiting transfers take turns by repository. Running ones may last an hour, so half as many slots again are kept for
// repositories that have none. Threads: any.

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>

#include "src/base/clock.h"
#include "src/net/task.h"

namespace kraken::backend {

class Slots {
 public:
  static constexpr std::size_t kUsual = 8;
  static constexpr std::size_t kWaitingMax = 1000;

 private:
  struct State;

 public:
  /// Free again when it goes.
  class Slot {
   public:
    Slot() = default;
    Slot(std::shared_ptr<State> state, std::string repository)
        : state_(std::move(state)), repository_(std::move(repository)) {}
    Slot(Slot&&) noexcept = default;
    Slot& operator=(Slot&& other) noexcept {
      std::swap(state_, other.state_);
      std::swap(repository_, other.repository_);
      return *this;
    }
    ~Slot();

   private:
    std::shared_ptr<State> state_;
    std::string repository_;
  };

  /// `clock` outlives it.
  explicit Slots(std::size_t width = kUsual, const Clock& clock = system_clock());

  /// For as long as the caller waits. kOverloaded: the line is too long already.
  net::Task<Slot> take(std::string repository = {});
  /// None where nobody could have one at once.
  std::optional<Slot> try_take(const std::string& repository = {});
  /// The service refused a request as one too many.
  void slow_down();
  /// How many there are now.
  std::size_t width() const;

 private:
  const std::shared_ptr<State> state_;
};

}  // namespace kraken::backend
