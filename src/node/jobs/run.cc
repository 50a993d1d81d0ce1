#include "src/node/jobs/run.h"

#include <nlohmann/json.hpp>

namespace kraken::jobs {
namespace {

constexpr std::size_t kOutputBytesMax = 2 << 20;
constexpr std::size_t kReadBytesMax = 64 << 10;
constexpr std::size_t kErrorBytesMax = 1000;
constexpr Duration kReaderTimeout = std::chrono::seconds(30);

std::string line_of(const nlohmann::ordered_json& object) {
  return object.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace

net::Task<> Run::emit(const nlohmann::ordered_json& line) { return append(line_of(line)); }

void Run::set_result(const nlohmann::ordered_json& line) { result_ = line_of(line); }

net::Task<> Run::append(std::string line) {
  bytes_ += lines_.emplace_back(std::move(line)).size();
  changed_.notify();
  while (stop_ && bytes_ > kOutputBytesMax) {
    if (next_read_ <= first_line_ && system_clock().monotonic() < reader_until_) {
      KR_CO_CHECK(co_await wait());
      continue;
    }
    bytes_ -= lines_.front().size();
    lines_.pop_front();
    ++first_line_;
  }
  co_return stop_;
}

void Run::expect_reader() { reader_until_ = system_clock().monotonic() + kReaderTimeout; }

net::Task<Output> Run::read(std::uint64_t from) {
  expect_reader();
  if (!is_closed_ && from >= first_line_ + lines_.size()) KR_CO_CHECK(co_await wait());
  Output output;
  output.next = std::max(from, first_line_);
  output.skipped = output.next - from;
  const std::uint64_t end = first_line_ + lines_.size();
  while (output.next < end && output.lines.size() < kReadBytesMax) output.lines += lines_[output.next++ - first_line_];
  output.is_last = is_closed_ && output.next >= end;
  next_read_ = output.next;
  if (!output.lines.empty()) changed_.notify();
  co_return output;
}

net::Task<> Run::each_shard(metadata::Shards shards, ShardJob job) {
  record.phase = "shards";
  record.total = shards.count();
  for (std::uint32_t i = 0; i < shards.count(); record.done = ++i) {
    KR_CO_CHECK(stop_);
    KR_CO_CHECK(co_await job(*this, shards.at(i)));
  }
  co_return Result<>();
}

void Run::stop(Error reason) {
  if (stop_) stop_ = std::unexpected(std::move(reason));
  changed_.notify();
}

net::Task<> Run::execute(Job job) {
  const Result<> result = co_await job(*this);
  const bool is_cancelled = !stop_ && stop_.error().code == Code::kCancelled;
  record.state = result ? State::kSuccess : is_cancelled ? State::kCancelled : State::kFail;
  if (!result) record.error = (stop_ ? result : stop_).error().detail.substr(0, kErrorBytesMax);
  changed_.notify();
  co_return Result<>();
}

void Run::close() {
  if (result_.empty() && record.state == State::kSuccess) set_result(record.counts);
  if (result_.empty()) set_result({{"error", record.error}, {"cancelled", record.state == State::kCancelled}});
  lines_.push_back(std::move(result_));
  is_closed_ = true;
  changed_.notify();
}

net::Task<> Run::wait() {
  const auto waited = co_await changed_.wait(changed_.version(), std::chrono::seconds(1));
  co_return !waited && waited.error().code == Code::kCancelled ? waited : Result<>();
}

}  // namespace kraken::jobs
