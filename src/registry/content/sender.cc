#include "src/registry/content/sender.h"

#include <algorithm>
#include <utility>

#include "http/caching.h"

namespace kraken::content {

Sender::Sender(http::Exchange& exchange, Source& source)
    : exchange_(exchange),
      source_(source),
      buffer_bytes_(std::min<std::uint64_t>(source.rest().length, 256 << 10)),
      buffer_(std::make_unique_for_overwrite<char[]>(buffer_bytes_)) {}

net::Task<> Sender::read() {
  KR_CO_TRY(unsent_, co_await source_.next({buffer_.get(), buffer_bytes_}));
  if (unsent_.bytes == 0) co_return fail(Code::kCorrupt, "the blob ends {} bytes early", source_.rest().length);
  co_return Result<>();
}

net::Task<> Sender::prepare() {
  if (source_.rest().length == 0) co_return Result<>();
  KR_CO_TRY(const bool is_slow, co_await source_.is_slow());
  if (is_slow) co_return Result<>();
  co_return co_await read();
}

net::Task<> Sender::reply(int status, http::Headers headers) {
  // A whole blob that is wrong gets no proper end, so no cache keeps it.
  if (status == 206 && !source_.is_verified()) http::mark_unverified(headers);
  KR_CO_CHECK(co_await exchange_.start(status, std::move(headers), unsent_.bytes + source_.rest().length));
  KR_CO_CHECK(co_await write());
  co_return co_await exchange_.finish();
}

net::Task<> Sender::write() {
  while (unsent_.bytes + source_.rest().length > 0) {
    if (unsent_.bytes == 0) KR_CO_CHECK(co_await read());
    const Slice slice = std::exchange(unsent_, {});
    auto writing = slice.fd >= 0 ? exchange_.write_file(slice.fd, slice.offset, slice.bytes)
                                 : exchange_.write({buffer_.get(), slice.bytes});
    const auto written = co_await std::move(writing);
    has_client_ = written.has_value();
    KR_CO_CHECK(written);
  }
  co_return Result<>();
}

}  // namespace kraken::content
