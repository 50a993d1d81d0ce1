#include "src/hub/downloads.h"

#include "src/base/log.h"
#include "src/hub/responses.h"
#include "src/net/deadline.h"
#include "src/registry/answers.h"

namespace kraken::hub {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kBufferBytes = 256 << 10;
constexpr Duration kHeadersWithin = 3s;
constexpr Duration kRetryFor = 30s;
constexpr Duration kRetryPause = 500ms;
constexpr Duration kSuspectFor = 15min;

}  // namespace

struct Downloads::Transfer {
  http::Exchange& exchange;
  http::Headers headers;
  artifact::File file;
  Open open;
  http::Range range{0, file.bytes};
  int status = 200;
  std::uint64_t sent = 0;
  bool client_failed = false;

  net::Task<> to_client(net::Task<> write) {
    auto written = co_await std::move(write);
    client_failed = !written;
    co_return written;
  }

  net::Task<> start() {
    if (exchange.started()) co_return Result<>();
    co_return co_await to_client(exchange.start(status, headers, range.length));
  }
};

net::Task<> Downloads::attempt(Transfer& transfer) {
  http::Exchange& exchange = transfer.exchange;
  auto opened = co_await net::with_deadline(exchange.started() ? kRetryFor : kHeadersWithin, transfer.open());
  if (!opened && opened.error().code == Code::kDeadlineExceeded && !exchange.started()) {
    KR_CO_CHECK(co_await transfer.start());
    opened = co_await net::with_deadline(kRetryFor, transfer.open());
  }
  KR_CO_TRY(const auto source, std::move(opened));
  if (source->bytes() != transfer.file.bytes)
    co_return fail(Code::kCorrupt, "the file has {} bytes, but its manifest says {}", source->bytes(),
                   transfer.file.bytes);
  // Without `expect`, so that the last bytes wait for the digest even in a range.
  KR_CO_CHECK(co_await source->select(transfer.range.offset, transfer.range.length));
  KR_CO_CHECK(co_await transfer.start());
  const std::size_t buffer_bytes = std::min(transfer.range.length, kBufferBytes);
  const auto buffer = std::make_unique_for_overwrite<char[]>(buffer_bytes);
  for (;;) {
    KR_CO_TRY(const registry::Slice slice, co_await source->next({buffer.get(), buffer_bytes}));
    if (slice.bytes == 0) co_return co_await exchange.finish();
    auto write = slice.fd >= 0 ? exchange.write_file(slice.fd, slice.offset, slice.bytes)
                               : exchange.write({buffer.get(), slice.bytes});
    KR_CO_CHECK(co_await transfer.to_client(std::move(write)));
    transfer.sent += slice.bytes;
  }
}

net::Task<> Downloads::send(http::Exchange& exchange, http::Headers headers, artifact::File file, Open open) {
  const http::Headers& asked = exchange.request().headers;
  const bool is_current = !asked.has("If-Range") || asked.first("If-Range") == headers.first("ETag");
  const auto range = http::parse_range(is_current ? asked.first("Range") : "", file.bytes);
  if (!range) co_return co_await exchange.reply(416, {{"Content-Range", http::unsatisfied(file.bytes)}}, "");
  if (file.bytes == 0) co_return co_await exchange.reply(200, std::move(headers), "");
  Transfer transfer{exchange, std::move(headers), file, std::move(open)};
  if (*range) {
    transfer.range = **range;
    transfer.status = 206;
    transfer.headers.add("Content-Range", http::content_range(**range, file.bytes));
  }
  const bool is_resume = transfer.range.offset > 0 && transfer.range.offset + transfer.range.length == file.bytes;
  if (is_resume && suspect_.find(file.digest.hex(), system_clock().wall())) {
    const std::string why = fmt::format(
        "cannot resume {}: its last transfer failed, so the partial file may be corrupt; download it again with "
        "force_download",
        file.path);
    co_return co_await registry::send(exchange, refusal(412, "", why));
  }

  for (const MonotonicTime end = system_clock().monotonic() + kRetryFor;;) {
    const auto result = co_await attempt(transfer);
    if (result || transfer.client_failed || result.error().code == Code::kCancelled) co_return result;
    const bool client_has_part = is_resume || transfer.sent > 0;
    if (!client_has_part && result.error().retryable() && system_clock().monotonic() < end) {
      KR_CO_CHECK(co_await transfer.start());
      KR_CO_CHECK(co_await net::sleep_for(kRetryPause));
      continue;
    }
    const WallTime now = system_clock().wall();
    if (client_has_part) suspect_.add(file.digest.hex(), true, now + kSuspectFor, now);
    log::warn("hub.download_failed", "digest={} error=\"{}\"", file.digest.str(), result.error().detail);
    if (exchange.started()) co_return result;
    co_return co_await registry::send(exchange, failure(result.error().within(file.path)));
  }
}

}  // namespace kraken::hub
