#include "src/agent/unpack_queue.h"

#include "config/host.h"
#include "http/forwarded.h"
#include "http/router.h"
#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/base/rng.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kUnpackWaitingMax = 64;
constexpr Duration kWorkerAbsence = 10s;      // of an idle one
constexpr Duration kBusyWorkerAbsence = 30s;  // it may be waiting for the runtime, or restarting
constexpr Duration kWorkerTakeover = 6 * unpack::kPollInterval;
constexpr std::size_t kUnpackErrorHeadBytes = 30, kUnpackErrorTailBytes = 150;  // fit in a preheat job's report

/// A runtime's error ends with its cause.
std::string without_middle(const std::string& error) {
  if (error.size() <= kUnpackErrorHeadBytes + kUnpackErrorTailBytes) return error;
  return error.substr(0, kUnpackErrorHeadBytes) + "..." + error.substr(error.size() - kUnpackErrorTailBytes);
}

/// Pods in agent.trusted_networks must not report for the host's runtime.
bool is_from_this_host(const http::RequestHead& head) {
  return config::is_loopback(head.remote_address) && !http::is_proxied(head.headers);
}

}  // namespace

net::Task<> UnpackQueue::run(unpack::Task task, std::function<bool()> is_withdrawn) {
  if (needs_credentials_)
    co_return fail(Code::kDenied, "agent.access is `user`, and the runtime would pull without credentials");
  KR_CO_TRY(const auto entry, add(std::move(task)));
  for (;;) {
    if (auto result = outcome(*entry)) co_return *std::move(result);
    if (is_withdrawn && is_withdrawn()) co_return fail(Code::kCancelled, "the job has ended");
    KR_CO_CHECK(co_await net::sleep_for(100ms));
  }
}

Result<std::shared_ptr<UnpackQueue::Entry>> UnpackQueue::add(unpack::Task task) {
  task.id = fmt::format("{:016x}", random_seed());
  const std::scoped_lock lock(mutex_);
  std::erase_if(entries_, [](const auto& entry) { return entry.expired(); });
  if (entries_.size() >= kUnpackWaitingMax)
    return fail(Code::kOverloaded, "{} images are waiting to be unpacked; try again later", entries_.size());
  auto entry = std::make_shared<Entry>(Entry{.task = std::move(task), .created = system_clock().monotonic()});
  entries_.push_back(entry);
  return entry;
}

std::shared_ptr<UnpackQueue::Entry> UnpackQueue::current() {
  for (const auto& weak : entries_)
    if (auto entry = weak.lock(); entry && !entry->result) return entry;
  return nullptr;
}

std::optional<Result<>> UnpackQueue::outcome(const Entry& entry) {
  const std::scoped_lock lock(mutex_);
  if (const auto& result = entry.result) {
    if (result->error.empty()) return Result<>();
    return fail(result->is_other_api ? Code::kUnsupported : Code::kIo, "{}", without_middle(result->error));
  }
  const Duration silence = system_clock().monotonic() - std::max(entry.created, polled_.value_or(entry.created));
  const bool is_busy = current()->is_taken;
  if (silence < (is_busy ? kBusyWorkerAbsence : kWorkerAbsence)) return std::nullopt;
  if (is_busy) return fail(Code::kUnavailable, "`kraken runtime unpack` has stopped responding; see its log");
  return fail(Code::kUnavailable,
              "`kraken runtime unpack` is not running on this host; enable kraken-unpack.service, UNPACK_IMAGES or the "
              "chart's runtime.unpack");
}

bool UnpackQueue::has_worker() const {
  const std::scoped_lock lock(mutex_);
  return polled_ && system_clock().monotonic() - *polled_ < kWorkerAbsence;
}

Result<unpack::Task> UnpackQueue::exchange(const unpack::Report& report) {
  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = system_clock().monotonic();
  if (report.worker != worker_ && polled_ && now - *polled_ < kWorkerTakeover)
    return fail(Code::kConflict, "another `kraken runtime unpack` works for this agent; run only one");
  worker_ = report.worker;
  polled_ = now;
  if (const auto entry = current(); entry && report.finished && report.id == entry->task.id) entry->result = report;
  const auto next = current();
  if (!next) return unpack::Task();
  next->is_taken = true;
  return next->task;
}

void add_unpack_route(http::Router& router, UnpackQueue& queue) {
  const auto& route = api::kAgentApi.unpack_work;
  // The agent's own error writer follows Uber Kraken, which has 500 for nearly everything.
  const http::Handler hand_out = api::with_error_codes(api::Binder(router, &queue).bind(route, &UnpackQueue::exchange));
  router.add(route, [hand_out](http::Exchange& exchange) {
    if (is_from_this_host(exchange.request())) return hand_out(exchange);
    return api::reply_text(exchange, "only a program on the agent's host may unpack", 403);
  });
}

}  // namespace kraken::agent
