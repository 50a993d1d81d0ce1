#pragma once
// Wraps a backend. After five unanswered requests in a row, requests fail at once, except for an occasional probe.
// Also pauses what the backend has refused, and applies the entry's limits on concurrent transfers and download
// bandwidth. Threads: any loop.

#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "src/base/clock.h"
#include "src/net/pace.h"
#include "storage/backend/backend.h"
#include "storage/backend/pauses.h"
#include "storage/backend/slots.h"

namespace kraken::backend {

class CircuitBreaker final : public Backend {
 public:
  /// `reads` may be null: as fast as it comes.
  CircuitBreaker(std::unique_ptr<Backend> inner, std::shared_ptr<Slots> slots, std::shared_ptr<net::Pace> reads,
                 Pauses pauses = {}, std::uint32_t download_concurrency = 1)
      : inner_(std::move(inner)),
        slots_(std::move(slots)),
        reads_(std::move(reads)),
        pauses_(std::move(pauses)),
        download_concurrency_(download_concurrency) {}

  net::Task<Object> stat(std::string key) override;
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  net::Task<std::unique_ptr<Download>> open_for(std::string repository, std::string key, std::uint64_t offset) override;
  net::Task<std::unique_ptr<Download>> open_range(std::string key, std::uint64_t offset, std::uint64_t length) override;
  net::Task<std::string> read_small(std::string key, std::size_t bytes_max) override;
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit) override;
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;
  net::Task<void> ping(std::string absent_key) override;
  net::Task<void> check_login() override;
  Requests requests() const override;
  HubClient* hub() override { return inner_->hub(); }
  Registry* registry() override { return inner_->registry(); }

 private:
  template <class T>
  net::Task<T> ask(net::Task<T> request, std::string object = {});
  template <class T>
  net::Task<T> read(std::string object, std::function<net::Task<T>()> request);
  /// The task that makes a change owns its retries.
  net::Task<void> change(std::function<net::Task<void>()> request);
  net::Task<Slots::Slot> download_slot(std::string repository, std::string key);
  /// kUnavailable: it is known not to answer, and it is not yet time to try it.
  Result<> check_answering() const;
  /// The same, and this is the request that tries it.
  Result<> may_ask();
  net::Task<std::unique_ptr<Download>> whole_range(std::string key, std::uint64_t offset, std::uint64_t length);
  void count(const Error* error);
  void note(const Error* error, Duration took, const std::string& object);

  const std::unique_ptr<Backend> inner_;
  const std::shared_ptr<Slots> slots_;
  Slots small_slots_{slots_->width()};  // for small downloads while `slots_` are all taken
  const std::shared_ptr<net::Pace> reads_;
  const Pauses pauses_;
  const std::uint32_t download_concurrency_;
  mutable std::mutex mutex_;
  int silent_ = 0;  // requests in a row
  Requests requests_;
  std::string why_;
  std::string refused_object_;  // one broken object must not stop all others
  Duration pause_{};
  MonotonicTime try_at_{};
};

}  // namespace kraken::backend
