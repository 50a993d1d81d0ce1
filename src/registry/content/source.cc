#include "src/registry/content/source.h"

#include <algorithm>

#include "src/base/file.h"

namespace kraken::content {

Result<http::Range> range_within(std::uint64_t size, std::uint64_t offset, std::optional<std::uint64_t> length) {
  if (offset > size || length.value_or(0) > size - offset)
    return fail(Code::kRangeNotSatisfiable, "range not satisfiable: the blob has {} bytes", size);
  return http::Range{offset, length.value_or(size - offset)};
}

net::Task<std::size_t> Copier::read(std::span<char> into) {
  if (unread_.bytes == 0) {
    if (source_.rest().length == 0) co_return 0;
    KR_CO_TRY(const Slice slice, co_await source_.next(into));
    if (slice.bytes == 0) co_return fail(Code::kCorrupt, "the blob is truncated");
    if (slice.fd < 0) co_return slice.bytes;
    unread_ = slice;
  }
  const auto copy = [&] {
    return file::read_at(unread_.fd, into.first(std::min(into.size(), unread_.bytes)), unread_.offset);
  };
  Result<std::size_t> copied;
  if (pool_ == nullptr)
    copied = copy();
  else
    copied = co_await pool_->run(copy, net::Lane::kRead);
  KR_CO_TRY(const std::size_t bytes, std::move(copied));
  if (bytes == 0) co_return fail(Code::kCorrupt, "the blob's file is shorter than its recorded size");
  unread_.offset += bytes;
  unread_.bytes -= bytes;
  co_return bytes;
}

net::Task<std::string> read_all(Source& source, std::uint64_t bytes_max) {
  const std::uint64_t length = source.rest().length;
  if (length > bytes_max) co_return fail(Code::kTooLarge, "blob is too large: {} bytes (limit {})", length, bytes_max);
  std::string bytes(length, '\0');
  Copier copier(source);
  for (std::span<char> rest(bytes); !rest.empty();) {
    KR_CO_TRY(const std::size_t copied, co_await copier.read(rest));
    rest = rest.subspan(copied);
  }
  co_return bytes;
}

}  // namespace kraken::content
