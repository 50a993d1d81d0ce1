#include "src/node/replication/lane.h"

#include <algorithm>

#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/node/replication/registry_target.h"

namespace kraken::replication {
namespace {

constexpr Duration kLaneWaitMax = std::chrono::minutes(1);

/// Others will not be taken either.
bool is_trouble(Code code) {
  constexpr Code kTrouble[] = {Code::kUnavailable, Code::kOverloaded,     Code::kDeadlineExceeded,
                               Code::kClosed,      Code::kOutcomeUnknown, Code::kProtocol,
                               Code::kIo};
  return std::ranges::contains(kTrouble, code);
}

/// The images for Uber Kraken share no slots for their blobs.
std::uint32_t running_max(const Lane::Options& options, const Remote& remote) {
  return remote.settings().type == "stock" ? std::min(options.running_max, 4U) : options.running_max;
}

metrics::Counter& failures_of(const std::string& remote, Code code) {
  return metrics::counter("kraken_replication_failures_total",
                          "Failed attempts to replicate a tag or manifest to a remote",
                          {{"remote", remote}, {"reason", std::string(info(code).name)}});
}

}  // namespace

Lane::Lane(Options options, std::shared_ptr<const Remote> remote, const Content& content, http::Client& client,
           backend::Registry::Options server)
    : options_(options),
      owned_(std::move(remote)),
      server_(client, content.files(), std::move(server)),
      bytes_(metrics::counter("kraken_replication_sent_bytes_total", "Blob bytes replicated to a remote",
                              {{"remote", remote_.name()}})),
      values_(metrics::counter("kraken_replication_sent_total", "Tags and manifests replicated to a remote",
                               {{"remote", remote_.name()}})),
      waiting_(remote_.name()),
      places_(running_max(options, remote_), options.running_max + options.queued_max - running_max(options, remote_)) {
  failures_of(remote_.name(), Code::kUnavailable);  // served from the start
  if (remote_.settings().type == "stock") {
    auto made = std::make_unique<StockTarget>(remote_, server_, client, content, bytes_);
    stock_ = made.get();
    target_ = std::move(made);
  } else {
    target_ = std::make_unique<RegistryTarget>(remote_, server_, content, bytes_);
  }
}

Duration Lane::rest() const {
  const bool is_tried = failures_ > 0 && running_ > 0;
  return std::max(until_ - monotonic_now(), is_tried ? options_.soon : Duration::zero());
}

net::Task<std::optional<Duration>> Lane::send(Value value, std::string task) {
  const std::string name = value.str();
  if (!busy_.insert(name).second) co_return options_.soon;
  struct Busy {
    std::set<std::string>& all;
    const std::string& name;
    ~Busy() { all.erase(name); }
  } const busy{busy_, name};
  const auto place = co_await places_.acquire(kLaneWaitMax);
  if (!place && place.error().code == Code::kCancelled) co_return std::unexpected(place.error());
  if (!place) co_return options_.soon;
  if (const Duration left = rest(); left > Duration::zero()) co_return std::max(left, options_.soon);

  struct Running {
    std::uint32_t& count;
    ~Running() { --count; }
  } const running{++running_};
  auto sent = co_await target_->send(value);
  if (!sent && sent.error().code == Code::kCancelled) co_return std::unexpected(std::move(sent).error());
  if (!sent) {
    KR_CO_TRY(const Duration delay, co_await failed(task, value, sent.error()));
    co_return delay;
  }
  works();
  values_.add();
  log::debug("replication.sent", "remote={} value={}", remote_.name(), value.str());
  co_return std::nullopt;
}

net::Task<Duration> Lane::failed(const std::string& task, const Value& value, const Error& error) {
  const std::uint32_t times = waiting_.failed(task, error);
  if (error.code == Code::kPending) co_return Backoff{options_.soon, options_.value_backoff_max}.delay(times);
  failures_of(remote_.name(), error.code).add();
  if (is_trouble(error.code)) {
    // If the remote is up and one value keeps failing, only that value waits.
    if (times > 1 && error.code != Code::kOverloaded) {
      const auto greeting = co_await server_.greet();
      if (greeting && greeting->status < 500 && greeting->status != 429) {
        works();
        co_return Backoff{options_.backoff_min, options_.backoff_max}.delay(times);
      }
    }
    if (failures_ == 0)
      log::warn("replication.remote_fails", "remote={} error=\"{}\" what=\"pending replications stay queued\"",
                remote_.name(), error.detail);
    waiting_.set_trouble(error.detail);
    co_return backed_off();
  }
  works();  // it answers
  if (times == 1)
    log::warn("replication.not_taken", "remote={} value={} error=\"{}\"", remote_.name(), value.str(), error.detail);
  // Only somebody over there can change that.
  if (error.code == Code::kConflict) co_return options_.kept_backoff;
  co_return Backoff{options_.backoff_min, options_.value_backoff_max}.delay(times);
}

/// Those that were on their way together fail together, which counts once.
Duration Lane::backed_off() {
  if (until_ <= monotonic_now())
    until_ = monotonic_now() + Backoff{options_.backoff_min, options_.backoff_max}.delay(++failures_);
  return until_ - monotonic_now();
}

void Lane::works() {
  if (failures_ > 0) log::info("replication.remote_works", "remote={}", remote_.name());
  failures_ = 0;
  waiting_.set_trouble("");
}

}  // namespace kraken::replication
