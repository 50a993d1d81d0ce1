#include "storage/backend/circuit_breaker.h"

#include <algorithm>

#include "src/base/backoff.h"
#include "src/net/deadline.h"
#include "storage/backend/continued_download.h"
#include "storage/backend/parallel_download.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr int kSilentMax = 5;
constexpr Duration kPauseMin = 1s;
constexpr Duration kPauseMax = 5s;
constexpr std::uint64_t kSmallBytes = 4 << 20;
constexpr Duration kPatience = 2s;  // whoever gives up after this much was not answered

/// A blob's bytes, with the slot that they take until the last one is here.
class Transfer final : public Download {
 public:
  Transfer(std::unique_ptr<Download> inner, Slots::Slot slot, std::shared_ptr<net::Pace> pace)
      : inner_(std::move(inner)), slot_(std::move(slot)), pace_(std::move(pace)) {
    bytes = inner_->bytes;
  }
  net::Task<std::size_t> read(std::span<char> into) override {
    if (pace_ != nullptr) into = into.first(std::min(into.size(), kStep));
    KR_CO_TRY(const std::size_t got, co_await inner_->read(into));
    given_ += got;
    if (got == 0 || given_ == bytes) slot_ = Slots::Slot();
    if (pace_ != nullptr) KR_CO_CHECK(co_await pace_->take(got));
    co_return got;
  }
  void read_ahead(net::Scope& scope) override { inner_->read_ahead(scope); }

 private:
  static constexpr std::size_t kStep = net::Pace::kStepBytes;
  const std::unique_ptr<Download> inner_;
  Slots::Slot slot_;
  const std::shared_ptr<net::Pace> pace_;
  std::uint64_t given_ = 0;
};

/// These keys name no credentials, so what one node is denied says nothing about the others.
Pauses::Keys keys_of(std::string object, std::string rate) {
  return {.object = std::move(object), .rate = std::move(rate), .login = "login", .shares_denials = false};
}

}  // namespace

Result<> CircuitBreaker::check_answering() const {
  const std::scoped_lock lock(mutex_);
  if (silent_ < kSilentMax || system_clock().monotonic() >= try_at_) return {};
  return std::unexpected(blamed({Code::kUnavailable, "the backend is unreachable: " + why_}));
}

Result<> CircuitBreaker::may_ask() {
  KR_CHECK(check_answering());
  const std::scoped_lock lock(mutex_);
  if (silent_ < kSilentMax) return {};
  const MonotonicTime now = system_clock().monotonic();
  pause_ = Backoff{kPauseMin, kPauseMax}.next(pause_);
  try_at_ = now + jittered(pause_);
  return {};
}

void CircuitBreaker::count(const Error* error) {
  const bool is_answer = error == nullptr || (error->code == Code::kNotFound && !error->is_refusal());
  const std::scoped_lock lock(mutex_);
  ++(is_answer ? requests_.succeeded : requests_.failed);
}

void CircuitBreaker::note(const Error* error, Duration took, const std::string& object) {
  const bool gave_up = error != nullptr && error->code == Code::kCancelled && took >= kPatience;
  if (error != nullptr && error->code == Code::kCancelled && !gave_up) return;  // nobody knows
  count(error);
  if (error != nullptr && error->refused == Refused::kPaused) return;
  const bool is_silent =
      gave_up || (error != nullptr && (error->code == Code::kUnavailable || error->code == Code::kClosed ||
                                       error->code == Code::kDeadlineExceeded));
  const std::scoped_lock lock(mutex_);
  if (!is_silent) {
    silent_ = 0;
    pause_ = {};
    return;
  }
  if (error->is_refusal() && !object.empty() && std::exchange(refused_object_, object) == object) return;
  ++silent_;
  why_ = gave_up ? "timed out" : error->detail;
}

template <class T>
net::Task<T> CircuitBreaker::ask(net::Task<T> request, std::string object) {
  KR_CO_CHECK(may_ask());
  const MonotonicTime began = system_clock().monotonic();
  auto answer = co_await std::move(request);
  note(answer ? nullptr : &answer.error(), system_clock().monotonic() - began, object);
  co_return answer;
}

template <class T>
net::Task<T> CircuitBreaker::read(std::string object, std::function<net::Task<T>()> request) {
  const std::function<net::Task<T>()> attempt = [&] { return ask(request(), object); };
  auto answer = co_await pauses_.run<T>(keys_of(object, "reads"), true, attempt);
  if (!answer) co_return std::unexpected(blamed(std::move(answer).error()));
  co_return answer;
}

net::Task<void> CircuitBreaker::change(std::function<net::Task<void>()> request) {
  const std::function<net::Task<void>()> attempt = [&] { return ask(request()); };
  auto answer = co_await pauses_.run<void>(keys_of("", "writes"), false, attempt);
  if (!answer) co_return std::unexpected(blamed(std::move(answer).error()));
  co_return answer;
}

net::Task<Object> CircuitBreaker::stat(std::string key) {
  return read<Object>("stat " + key, [=, this] { return inner_->stat(key); });
}

net::Task<void> CircuitBreaker::ping(std::string absent_key) {
  return read<void>("", [=, this] { return inner_->ping(absent_key); });
}
net::Task<void> CircuitBreaker::check_login() { return inner_->check_login(); }

Backend::Requests CircuitBreaker::requests() const {
  const std::scoped_lock lock(mutex_);
  return requests_;
}

net::Task<Slots::Slot> CircuitBreaker::download_slot(std::string repository, std::string key) {
  if (auto slot = slots_->try_take(repository)) co_return *std::move(slot);
  {
    KR_CO_TRY(Slots::Slot slot, co_await small_slots_.take(repository));
    const Pauses::Keys keys = keys_of("stat " + key, "reads");
    const auto object =
        co_await net::with_deadline(kPatience, pauses_.run<Object>(keys, false, [&] { return inner_->stat(key); }));
    if (!object && object.error().code == Code::kCancelled) co_return std::unexpected(object.error());
    // A size of 0 may be unknown. A blob that a registry does not find is a manifest, or missing.
    if (object ? object->bytes > 0 && object->bytes < kSmallBytes : object.error().code == Code::kNotFound)
      co_return std::move(slot);
  }
  co_return co_await slots_->take(std::move(repository));
}

net::Task<std::unique_ptr<Download>> CircuitBreaker::open(std::string key, std::uint64_t offset) {
  return open_for("", std::move(key), offset);
}

net::Task<std::unique_ptr<Download>> CircuitBreaker::open_for(std::string repository, std::string key,
                                                              std::uint64_t offset) {
  KR_CO_CHECK(check_answering());
  KR_CO_TRY(Slots::Slot slot, co_await download_slot(std::move(repository), key));
  ParallelSource source{
      .open =
          [=, this](std::uint64_t at) {
            return open_whole([=, this](std::uint64_t skipped) {
              return read<std::unique_ptr<Download>>("open " + key,
                                                     [=, this] { return inner_->open(key, offset + at + skipped); });
            });
          },
      // A refused range only narrows this download. If the service refuses the stream too, that pauses it.
      .open_range = [=, this](std::uint64_t at, std::uint64_t length) { return whole_range(key, offset + at, length); },
      .connections_max = download_concurrency_};
  const MonotonicTime began = system_clock().monotonic();
  KR_CO_TRY(auto download, co_await source.open(0));
  source.latency = std::min(system_clock().monotonic() - began, kPatience / 4);  // a cache may have fetched it first
  co_return std::make_unique<Transfer>(in_parallel(std::move(download), std::move(source)), std::move(slot), reads_);
}

net::Task<std::unique_ptr<Download>> CircuitBreaker::whole_range(std::string key, std::uint64_t offset,
                                                                 std::uint64_t length) {
  return open_whole(
      [=, this](std::uint64_t skipped) { return inner_->open_range(key, offset + skipped, length - skipped); }, length);
}

net::Task<std::unique_ptr<Download>> CircuitBreaker::open_range(std::string key, std::uint64_t offset,
                                                                std::uint64_t length) {
  KR_CO_CHECK(check_answering());
  KR_CO_TRY(Slots::Slot slot, co_await small_slots_.take(key));
  KR_CO_TRY(auto download, co_await read<std::unique_ptr<Download>>(
                               "range " + key, [=, this] { return whole_range(key, offset, length); }));
  co_return std::make_unique<Transfer>(std::move(download), std::move(slot), reads_);
}

net::Task<std::string> CircuitBreaker::read_small(std::string key, std::size_t bytes_max) {
  return read<std::string>("open " + key, [=, this] { return inner_->read_small(key, bytes_max); });
}

net::Task<std::vector<std::string>> CircuitBreaker::list(std::string prefix, std::size_t limit) {
  return read<std::vector<std::string>>("list " + prefix, [=, this] { return inner_->list(prefix, limit); });
}

net::Task<std::vector<std::string>> CircuitBreaker::names(std::string prefix, std::string after, std::size_t limit) {
  return read<std::vector<std::string>>("list " + prefix, [=, this] { return inner_->names(prefix, after, limit); });
}

net::Task<void> CircuitBreaker::write(std::string key, File file) {
  KR_CO_CHECK(check_answering());
  KR_CO_TRY(const Slots::Slot slot, co_await slots_->take());
  co_return co_await change([=, this] { return inner_->write(key, file); });
}

net::Task<void> CircuitBreaker::put(std::string key, std::string value) {
  return change([=, this] { return inner_->put(key, value); });
}
net::Task<void> CircuitBreaker::remove(std::string key) {
  return change([=, this] { return inner_->remove(key); });
}

}  // namespace kraken::backend
