#include "src/registry/hub/downloads.h"

#include "http/caching.h"
#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/event.h"
#include "src/net/scope.h"
#include "src/registry/content/sender.h"
#include "src/registry/hub/responses.h"
#include "src/registry/oci/answers.h"

namespace kraken::hub {
namespace {

using namespace std::chrono_literals;

constexpr Duration kSilenceMax = 4s;
constexpr Duration kVerifyTimeout = 4h;  // the padding stays below the 4 KB that proxies allow for headers
constexpr Duration kRetryFor = 45s;
constexpr Duration kRetryPause = 500ms;
constexpr int kOutagesMax = 5;

net::Task<> run_and_signal(net::Task<> work, Result<>& result, net::Latch& done) {
  result = co_await net::with_deadline(kVerifyTimeout, std::move(work), "verifying the file");
  done.count_down();
  co_return Result<>();
}

class FileResponse {
 public:
  FileResponse(http::Exchange& exchange, http::Headers headers, FileSource source, std::optional<http::Range> range)
      : exchange_(exchange),
        headers_(std::move(headers)),
        source_(std::move(source)),
        status_(range ? 206 : 200),
        range_(range.value_or(http::Range{0, source_.file.bytes})) {}

  net::Task<> send() {
    if (may_peek()) http::mark_unverified(headers_);  // they may go out before the bytes are known
    KR_CO_CHECK(co_await keep_client_waiting(with_retries(&FileResponse::prepare)));
    KR_CO_CHECK(co_await exchange_.start(status_, headers_, range_.length));
    if (excerpt_) {
      KR_CO_CHECK(co_await exchange_.write(*excerpt_));
    } else {
      KR_CO_CHECK(co_await with_retries(&FileResponse::send_rest));
    }
    co_return co_await exchange_.finish();
  }

  bool has_client() const { return has_client_; }

 private:
  net::Task<> keep_client_waiting(net::Task<> work) {
    Result<> result;
    net::Latch done(1);
    net::Scope beside(co_await boost::asio::this_coro::executor);
    beside.spawn("hub.prepare", run_and_signal(std::move(work), result, done));
    auto waited = co_await done.wait(kSilenceMax);
    while (!waited && waited.error().code == Code::kDeadlineExceeded && has_client_) {
      waited = co_await exchange_.delay_start(status_, headers_, range_.length);
      has_client_ = waited.has_value();
      if (waited) waited = co_await done.wait(kSilenceMax);
    }
    (void)co_await beside.stop();
    co_return waited ? result : waited;
  }

  net::Task<> with_retries(net::Task<> (FileResponse::*attempt)()) {
    MonotonicTime end{};
    for (int outages = 0;;) {
      const MonotonicTime began = system_clock().monotonic();
      const auto result = co_await (this->*attempt)();
      if (result || !has_client_) co_return result;
      const Code code = result.error().code;
      const MonotonicTime now = system_clock().monotonic();
      if ((outages == 0 || now - began > kRetryFor) && ++outages <= kOutagesMax) end = now + kRetryFor;
      // kPending: a node is still fetching the file.
      if (code != Code::kPending && (!result.error().retryable() || code == Code::kCancelled || now >= end))
        co_return result;
      blob_.reset();
      KR_CO_CHECK(co_await net::sleep_for(kRetryPause));
    }
  }

  /// A range without an end resumes a download.
  bool may_peek() const {
    return source_.peek && is_header_or_footer(range_, source_.file.bytes) &&
           !exchange_.request().headers.first("Range").ends_with('-');
  }

  net::Task<> prepare() {
    if (may_peek()) {
      if (auto excerpt = co_await source_.peek(range_)) {
        if (excerpt->is_verified) KR_CO_CHECK(co_await admit());
        bool may_serve = excerpt->is_verified;
        if (!may_serve) may_serve = static_cast<bool>(co_await record(excerpt->bytes));
        if (may_serve) {
          excerpt_ = std::move(excerpt->bytes);
          co_return Result<>();
        }
      }
    }
    KR_CO_TRY(blob_, co_await open_verified(range_));
    co_return co_await admit();
  }

  UnverifiedRanges::Client client() const { return UnverifiedRanges::client_of(exchange_.request()); }

  net::Task<> record(std::string_view bytes) {
    if (source_.unverified == nullptr) co_return fail(Code::kUnsupported, "unverified ranges are not recorded");
    co_return co_await source_.unverified->add(client(), source_.file.digest, range_.offset, bytes);
  }

  net::Task<> admit() {
    if (source_.unverified == nullptr) co_return Result<>();
    co_return co_await source_.unverified->admit(client(), source_.file, range_,
                                                 std::bind_front(&FileResponse::hash, this));
  }

  net::Task<content::SourcePtr> open_verified(http::Range range) {
    KR_CO_TRY(auto blob, co_await source_.open());
    if (blob->size() != source_.file.bytes)
      co_return fail(Code::kCorrupt, "the file has {} bytes, but its manifest says {}", blob->size(),
                     source_.file.bytes);
    KR_CO_CHECK(blob->select(range));
    KR_CO_CHECK(co_await blob->verify());
    co_return blob;
  }

  net::Task<Digest> hash(http::Range range) {
    if (source_.peek)
      if (const auto excerpt = co_await source_.peek(range); excerpt && excerpt->is_verified)
        co_return Digest::of(excerpt->bytes);
    KR_CO_TRY(const auto blob, co_await open_verified(range));
    KR_CO_TRY(const std::string bytes, co_await content::read_all(*blob, range.length));
    co_return Digest::of(bytes);
  }

  net::Task<> send_rest() {
    if (!blob_) {
      KR_CO_TRY(blob_, co_await open_verified({range_.offset + sent_, range_.length - sent_}));
    }
    content::Sender sender(exchange_, *blob_);
    const auto written = co_await sender.write();
    has_client_ = sender.has_client();
    sent_ = range_.length - blob_->rest().length;
    co_return written;
  }

  http::Exchange& exchange_;
  http::Headers headers_;
  const FileSource source_;
  const int status_;
  const http::Range range_;
  std::optional<std::string> excerpt_;
  content::SourcePtr blob_;
  std::uint64_t sent_ = 0;
  bool has_client_ = true;
};

}  // namespace

net::Task<> send_file(http::Exchange& exchange, http::Headers headers, FileSource source) {
  const artifact::File file = source.file;
  const http::Headers& asked = exchange.request().headers;
  const bool is_current = !asked.has("If-Range") || asked.first("If-Range") == headers.first("ETag");
  const auto range = http::parse_range(is_current ? asked.first("Range") : "", file.bytes);
  if (!range) co_return co_await exchange.reply(416, {{"Content-Range", http::unsatisfied(file.bytes)}}, "");
  if (file.bytes == 0) co_return co_await exchange.reply(200, std::move(headers), "");
  if (*range) headers.add("Content-Range", http::content_range(**range, file.bytes));

  FileResponse response(exchange, std::move(headers), std::move(source), *range);
  const auto result = co_await response.send();
  if (result || !response.has_client() || result.error().code == Code::kCancelled) co_return result;
  log::warn("hub.download_failed", "digest={} error=\"{}\"", file.digest, result.error().detail);
  if (exchange.started()) co_return result;
  const Error error = result.error().within(file.path);
  http::Answer answer = error.code == Code::kConflict ? refusal(412, "", error.detail) : failure(error);
  co_return co_await registry::send(exchange, std::move(answer));
}

}  // namespace kraken::hub
