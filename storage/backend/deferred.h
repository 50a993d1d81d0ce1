#pragma once
// A backend whose setup failed, for example because a secret is mounted late. Requests fail with kUnavailable and
// retry the setup until it succeeds. Threads: any loop.

#include <functional>
#include <mutex>

#include "src/base/clock.h"
#include "storage/backend/backend.h"

namespace kraken::backend {

class Deferred final : public Backend {
 public:
  using Setup = std::function<Result<std::unique_ptr<Backend>>()>;
  explicit Deferred(Setup setup) : setup_(std::move(setup)) {}

  /// The backend, or why it cannot be set up. Tries at most once a second.
  Result<Backend*> get();

  net::Task<Object> stat(std::string key) override;
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  net::Task<std::unique_ptr<Download>> open_range(std::string key, std::uint64_t offset, std::uint64_t length) override;
  net::Task<std::string> read_small(std::string key, std::size_t bytes_max) override;
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit) override;
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;
  net::Task<void> ping(std::string absent_key) override;
  net::Task<void> check_login() override;
  HubClient* hub() override {
    const auto backend = get();
    return backend ? (*backend)->hub() : nullptr;
  }
  Registry* registry() override {
    const auto backend = get();
    return backend ? (*backend)->registry() : nullptr;
  }

 private:
  const Setup setup_;
  std::mutex mutex_;  // guards the rest
  Result<std::unique_ptr<Backend>> backend_ = fail(Code::kUnavailable, "not tried yet");
  MonotonicTime retry_at_{};
};

}  // namespace kraken::backend
