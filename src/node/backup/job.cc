#include "src/node/backup/job.h"

#include "src/base/log.h"
#include "src/base/time_text.h"
#include "src/net/scope.h"
#include "src/node/backup/state.h"
#include "src/node/jobs/run.h"

namespace kraken::backup {
namespace {

struct Workers {
  std::size_t count;
  std::size_t running;
  std::function<net::Task<>(std::size_t)> work;
  std::size_t next = 0;
  Result<> result = {};
  net::Event ended = {};

  net::Task<> run() {
    while (result && next < count) {
      auto done = co_await work(next++);
      if (result) result = std::move(done);
    }
    --running;
    ended.notify();
    co_return Result<>();
  }
};

}  // namespace

net::Task<> for_each_index(std::size_t count, std::size_t width, std::function<net::Task<>(std::size_t)> work) {
  Workers workers{.count = count, .running = std::min(count, width), .work = std::move(work)};
  net::Scope scope(co_await boost::asio::this_coro::executor);
  for (std::size_t i = 0; i < workers.running; ++i) scope.spawn("backup.worker", workers.run());
  while (workers.result && workers.running > 0) {
    const auto waited = co_await workers.ended.wait(workers.ended.version(), std::chrono::hours(1));
    if (!waited && waited.error().code == Code::kCancelled && workers.result) workers.result = waited;
  }
  KR_CO_CHECK(co_await scope.stop());
  co_return workers.result;
}

std::uint64_t unix_now() {
  return static_cast<std::uint64_t>(std::chrono::system_clock::to_time_t(system_clock().wall()));
}

std::optional<std::string> time_text(std::uint64_t unix_seconds) {
  if (unix_seconds == 0 || unix_seconds > (std::uint64_t{1} << 37)) return std::nullopt;
  return format_time(from_unix_seconds(static_cast<std::int64_t>(unix_seconds)), TimeForm::kRfc3339);
}

net::Task<> Job::emit(std::string event, std::string text, Json fields) {
  if (run_ == nullptr || is_scheduled_) {
    log::info("backup.event", "what=\"{}\"", text);
    co_return Result<>();
  }
  Json line{{"event", event}, {"text", text}};
  line.update(fields);
  co_return co_await run_->emit(line);
}

net::Task<> Job::report_progress() {
  if (run_ == nullptr) co_return Result<>();
  run_->record.phase = progress.phase;
  run_->record.done = progress.items;
  if (!is_scheduled_)
    co_return co_await emit("progress", progress.phase, {{"done", progress.items}, {"done_bytes", progress.bytes}});
  // As after `backup cancel`, this counts as a failure, which delays the next attempt.
  if (const auto checked = run_->check(); !checked) co_return fail(Code::kConflict, "{}", checked.error().detail);
  co_return Result<>();
}

net::Task<> Job::compute(std::function<Result<>()> work) {
  const auto cancellation = co_await boost::asio::this_coro::cancellation_state;
  if (cancellation.cancelled() != boost::asio::cancellation_type::none) co_return fail(Code::kCancelled, "cancelled");
  co_return co_await pool.run(std::move(work));
}

net::Task<> Job::scan(Parts parts, std::function<net::Task<>(Records&)> each) {
  std::erase_if(parts, [](const Part& part) { return part->size() == 0; });
  if (parts.empty()) co_return Result<>();
  for (PartReader reader(std::move(parts));;) {
    std::optional<Records> records;
    KR_CO_CHECK(co_await compute([&]() -> Result<> {
      KR_TRY(records, reader.next());
      return {};
    }));
    if (!records) co_return Result<>();
    KR_CO_CHECK(co_await each(*records));
  }
}

net::Task<> Job::visit(Parts parts, std::function<Result<>(Records&)> each) {
  co_return co_await scan(std::move(parts), [&](Records& records) { return compute([&] { return each(records); }); });
}

net::Task<Part> Job::finish(PartWriter& writer) {
  return pool.run([&writer] { return writer.finish(); });
}

net::Task<> Job::pause_deletion() {
  KR_CO_CHECK(co_await update_state(
      metadata, [](State& state) { return state.lease && !std::exchange(state.lease->pauses_deletion, true); }));
  co_return Result<>();
}

}  // namespace kraken::backup
