#include "src/registry/content/failover.h"

#include <utility>

namespace kraken::content {

void Failover::close(std::optional<Error> failure) {
  is_open_ = false;
  if (!failure) tries_ = 0;
  if (failure && failure->code == Code::kCancelled) tries_ = tries_max_;
  attempt_.failure = std::move(failure);
  attempt_.reasons.clear();
}

net::Task<> Failover::open() {
  attempt_.offset = rest_.offset;
  attempt_.length.reset();
  if (!expected_.empty() || rest_.offset + rest_.length < size()) attempt_.length = rest_.length;
  while (!is_open_ && tries_ < tries_max_) {
    const Provider& provider = reopen_ ? reopen_ : providers_[tries_];
    attempt_.is_last = ++tries_ == tries_max_;
    const auto opened = co_await open_with(provider);
    is_open_ = opened.value_or(false);
    if (opened) continue;
    attempt_.failure = opened.error();
    tries_ = tries_max_;
  }
  if (is_open_) co_return Result<>();
  co_return std::unexpected(attempt_.failure.value_or(Error{Code::kUnavailable, "no provider has the blob"}));
}

net::Task<bool> Failover::open_with(const Provider& provider) {
  KR_CO_TRY(SourcePtr source, co_await provider(attempt_));
  if (!source) co_return false;
  current_ = std::move(source);
  if (current_->size() != size())
    co_return fail(Code::kUnavailable, "the blob does not have the size that its source declared");
  if (!expected_.empty()) KR_CO_CHECK(co_await current_->expect(expected_));
  if (current_->rest() != rest_) KR_CO_CHECK(current_->select(rest_));
  if (!attempt_.must_be_verified) co_return true;
  const auto verified = co_await current_->verify();
  if (!verified) close(verified.error());
  co_return verified.has_value();
}

net::Task<Slice> Failover::next(std::span<char> buffer) {
  while (rest_.length > 0) {
    if (!is_open_) KR_CO_CHECK(co_await open());
    const auto slice = co_await current_->next(buffer);
    if (!slice) {
      close(slice.error());
      continue;
    }
    attempt_.has_begun = true;
    if (reopen_) tries_ = 0;
    co_return advance(*slice);
  }
  co_return Slice{};
}

Result<> Failover::select(http::Range range) {
  if (is_open_ && range != rest_ && !current_->select(range)) close(std::nullopt);
  rest_ = range;
  return {};
}

net::Task<> Failover::expect(std::vector<http::Range> ranges) {
  expected_ = ranges;
  if (!is_open_) co_return Result<>();
  co_return co_await current_->expect(std::move(ranges));
}

net::Task<> Failover::verify() {
  attempt_.must_be_verified = true;
  if (is_open_) {
    const auto verified = co_await current_->verify();
    if (verified) co_return verified;
    close(verified.error().code == Code::kPending ? std::nullopt : std::optional(verified.error()));
  }
  co_return co_await open();
}

net::Task<bool> Failover::is_slow() {
  if (!is_open_) KR_CO_CHECK(co_await open());
  co_return co_await current_->is_slow();
}

}  // namespace kraken::content
