#include "storage/backend/s3/s3.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/net/tls.h"
#include "storage/backend/http_service.h"
#include "storage/backend/s3/s3_sweep.h"
#include "storage/backend/s3/s3_upload.h"
#include "storage/backend/s3/s3_xml.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kDigestHeader = "x-amz-meta-kraken-sha256";
constexpr std::size_t kPageBytesMax = 8 << 20;
constexpr std::size_t kPageKeysMax = 1000;
// Some look-alikes show an object only a while after they took it.
constexpr Duration kShownWithin = 30s;
constexpr Duration kLookAgainAfter = 1s;

// Whose uploads are looked for: those of blobs, below whatever root.
constexpr std::string_view kBlobs = "docker/registry/v2/blobs/sha256/";
constexpr Duration kSweepEvery = 24h;
constexpr Duration kUploadAge = 24h;

}  // namespace

Result<S3::Options> S3::options_of(config::S3Backend settings, const config::Environment& environment) {
  // Another service's region has nothing to do with where this host runs.
  if (settings.region.empty() && (settings.endpoint.empty() || settings.endpoint.contains(".amazonaws.com")))
    settings.region = environment("AWS_REGION").value_or(environment("AWS_DEFAULT_REGION").value_or(""));
  Options options;
  KR_TRY(options.access.bucket, S3Bucket::of(settings));
  KR_TRY(options.access.who, S3Login::who(settings, environment));
  KR_TRY(options.access.elsewhere.tls, net::TlsClient::make({}));
  if (options.access.bucket.tls) options.access.tls = options.access.elsewhere.tls;
  options.part_bytes = settings.upload_part_size;
  options.parts_at_once = settings.upload_concurrency;
  if (!settings.sse.empty()) options.encryption.set("x-amz-server-side-encryption", settings.sse);
  if (!settings.sse_kms_key_id.empty())
    options.encryption.set("x-amz-server-side-encryption-aws-kms-key-id", settings.sse_kms_key_id);
  options.storage_class = settings.storage_class;
  return options;
}

S3::S3(http::Client& client, net::FilePool& files, Options options, const Clock& clock)
    : options_(std::move(options)), files_(files), service_(client, files, options_.access, clock), clock_(clock) {}

net::Task<Object> S3::stat(std::string key) {
  S3Request request{.method = http::Method::kHead, .key = key};
  KR_CO_TRY(const auto response, co_await service_.ask(std::move(request)));
  if (!response.content_length) co_return fail(Code::kProtocol, "{}: the server did not report the object size", key);
  Object object{.bytes = *response.content_length, .digest = {}};
  if (const auto digest = Digest::from_hex(response.headers.first(kDigestHeader))) object.digest = *digest;
  co_return object;
}

net::Task<std::unique_ptr<Download>> S3::open(std::string key, std::uint64_t offset) {
  S3Request request{.key = key};
  if (offset > 0) request.headers.set("Range", fmt::format("bytes={}-", offset));
  KR_CO_TRY(auto response, co_await service_.ask(std::move(request)));
  const bool is_from_offset = response.status == 206;  // a look-alike may send the whole
  co_return co_await body_of(std::move(response), is_from_offset ? 0 : offset);
}

net::Task<std::unique_ptr<Download>> S3::open_range(std::string key, std::uint64_t offset, std::uint64_t length) {
  S3Request request{.key = key};
  request.headers.set("Range", range_header(offset, length));
  KR_CO_TRY(auto response, co_await service_.ask(std::move(request)));
  co_return co_await range_of(std::move(response), offset);
}

net::Task<KeyPage> S3::page(KeysAsked asked) {
  S3Request request{.query = {{"list-type", "2"}, {"encoding-type", "url"}, {"prefix", asked.prefix}}};
  request.query.emplace_back("max-keys", std::to_string(std::min(asked.limit, kPageKeysMax)));
  if (asked.wants_folders) request.query.emplace_back("delimiter", "/");
  if (!asked.next.empty()) {
    request.query.emplace_back("continuation-token", asked.next);
  } else if (!asked.after.empty()) {
    request.query.emplace_back("start-after", asked.after);
  }
  KR_CO_TRY(auto response, co_await service_.ask(std::move(request)));
  KR_CO_TRY(const std::string body, co_await response.read_all(kPageBytesMax));
  co_return s3_xml::parse_page(body);
}

AskPage S3::pages() {
  return [this](KeysAsked asked) { return page(std::move(asked)); };
}

net::Task<std::vector<std::string>> S3::list(std::string prefix, std::size_t limit) {
  return list_keys(pages(), std::move(prefix), limit);
}

net::Task<std::vector<std::string>> S3::names(std::string prefix, std::string after, std::size_t limit) {
  return list_names(pages(), std::move(prefix), std::move(after), limit);
}

net::Task<void> S3::list_sizes(std::string prefix, EachSize each) {
  return list_key_sizes(pages(), std::move(prefix), std::move(each));
}

net::Task<void> S3::write(std::string key, File file) {
  auto sent = co_await send(key, file);
  if (sent) co_return co_await check_written(std::move(key), file, kShownWithin);
  // An upload that somebody else took back. To whoever writes, "not found" would be the file.
  if (sent.error().code == Code::kNotFound) sent.error().code = Code::kUnavailable;
  if (sent.error().code != Code::kOutcomeUnknown) co_return sent;
  // The answer was lost; the object tells.
  const auto written = co_await check_written(std::move(key), file, Duration::zero());
  if (written) co_return written;
  co_return sent;
}

net::Task<void> S3::sweep(std::string key) {
  const std::size_t blobs = key.find(kBlobs);
  const MonotonicTime now = clock_.monotonic();
  MonotonicTime due = sweep_at_;
  if (blobs == std::string::npos || now < due) co_return Result<>();
  if (!sweep_at_.compare_exchange_strong(due, now + kSweepEvery)) co_return Result<>();
  const auto swept = co_await sweep_uploads(service_, key.substr(0, blobs + kBlobs.size()), kUploadAge);
  if (!swept && swept.error().code == Code::kCancelled) co_return std::unexpected(swept.error());
  if (!swept) log::info("s3.uploads_not_swept", "error=\"{}\"", swept.error().detail);
  if (swept && *swept > 0) log::info("s3.uploads_swept", "uploads={}", *swept);
  co_return Result<>();
}

net::Task<void> S3::send(std::string key, File file) {
  http::Headers headers = options_.encryption;
  headers.set(std::string(kDigestHeader), file.digest.hex());
  if (!options_.storage_class.empty()) headers.set("x-amz-storage-class", options_.storage_class);
  if (file.bytes > options_.single_bytes_max) {
    KR_CO_CHECK(co_await sweep(key));
    const std::uint64_t part_bytes = part_bytes_for(file.bytes, options_.part_bytes);
    KR_CO_TRY(FileParts parts, co_await hash_parts(files_, file, part_bytes));
    co_return co_await upload_parts(service_, std::move(key), headers, file, std::move(parts), options_.parts_at_once);
  }
  // S3 refuses a body that is not its signed digest; some that are like it take it, SeaweedFS for one.
  KR_CO_CHECK(co_await hash_parts(files_, file, options_.single_bytes_max));
  S3Request request{.method = http::Method::kPut, .key = std::move(key), .headers = headers};
  request.body = http::FileBody{.fd = file.fd, .offset = 0, .length = file.bytes};
  request.payload = file.digest;
  KR_CO_CHECK(co_await service_.change(std::move(request)));
  co_return Result<>();
}

net::Task<void> S3::check_written(std::string key, File file, Duration patience) {
  for (Duration waited{};; waited += kLookAgainAfter) {
    const auto object = co_await stat(key);
    if (object && object->bytes == file.bytes && object->digest == file.digest) co_return Result<>();
    const bool may_be_late = object || object.error().code == Code::kNotFound;
    if (!may_be_late) co_return std::unexpected(object.error());
    if (waited >= patience)
      co_return fail(Code::kDigestMismatch,
                     "{}: the server accepted the object, but it is not visible after {} seconds", key, waited / 1s);
    KR_CO_CHECK(co_await net::sleep_for(kLookAgainAfter));
  }
}

net::Task<void> S3::put(std::string key, std::string value) {
  S3Request request{.method = http::Method::kPut, .key = std::move(key), .headers = options_.encryption};
  request.payload = Digest::of(value);
  request.body = std::move(value);
  KR_CO_CHECK(co_await service_.change(std::move(request)));
  co_return Result<>();
}

net::Task<void> S3::remove(std::string key) {
  S3Request request{.method = http::Method::kDelete, .key = std::move(key)};
  const auto removed = co_await service_.change(std::move(request));
  if (!removed && removed.error().code != Code::kNotFound) co_return std::unexpected(removed.error());
  co_return Result<>();
}

}  // namespace kraken::backend
