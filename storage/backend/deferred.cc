#include "storage/backend/deferred.h"

namespace kraken::backend {

Result<Backend*> Deferred::get() {
  const std::scoped_lock lock(mutex_);
  if (const MonotonicTime now = system_clock().monotonic(); !backend_ && now >= retry_at_) {
    backend_ = setup_();
    retry_at_ = now + std::chrono::seconds(1);
  }
  if (!backend_) return fail(Code::kUnavailable, "setup failed: {}", backend_.error().detail);
  return backend_->get();
}

net::Task<Object> Deferred::stat(std::string key) {
  KR_CO_TRY(Backend* const backend, get());
  co_return co_await backend->stat(std::move(key));
}

net::Task<std::unique_ptr<Download>> Deferred::open(std::string key, std::uint64_t offset) {
  KR_CO_TRY(Backend* const backend, get());
  co_return co_await backend->open(std::move(key), offset);
}

net::Task<std::unique_ptr<Download>> Deferred::open_range(std::string key, std::uint64_t offset, std::uint64_t length) {
  KR_CO_TRY(Backend* const backend, get());
  co_return co_await backend->open_range(std::move(key), offset, length);
}

net::Task<std::string> Deferred::read_small(std::string key, std::size_t bytes_max) {
  KR_CO_TRY(Backend* const backend, get());
  co_return co_await backend->read_small(std::move(key), bytes_max);
}

net::Task<std::vector<std::string>> Deferred::list(std::string prefix, std::size_t limit) {
  KR_CO_TRY(Backend* const backend, get());
  co_return co_await backend->list(std::move(prefix), limit);
}

net::Task<std::vector<std::string>> Deferred::names(std::string prefix, std::string after, std::size_t limit) {
  KR_CO_TRY(Backend* const backend, get());
  co_return co_await backend->names(std::move(prefix), std::move(after), limit);
}

net::Task<void> Deferred::write(std::string key, File file) {
  KR_CO_TRY(Backend* const backend, get());
  co_return co_await backend->write(std::move(key), file);
}

net::Task<void> Deferred::put(std::string key, std::string value) {
  KR_CO_TRY(Backend* const backend, get());
  co_return co_await backend->put(std::move(key), std::move(value));
}

net::Task<void> Deferred::remove(std::string key) {
  KR_CO_TRY(Backend* const backend, get());
  co_return co_await backend->remove(std::move(key));
}

net::Task<void> Deferred::ping(std::string absent_key) {
  KR_CO_TRY(Backend* const backend, get());
  co_return co_await backend->ping(std::move(absent_key));
}

net::Task<void> Deferred::check_login() {
  KR_CO_TRY(Backend* const backend, get());
  co_return co_await backend->check_login();
}

}  // namespace kraken::backend
