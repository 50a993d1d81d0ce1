#include "storage/backend/gcs/gcs_upload.h"

#include <algorithm>

#include "src/base/file.h"
#include "src/base/number.h"
#include "src/base/rng.h"
#include "src/core/md5.h"
#include "src/net/file_pool.h"

namespace kraken::backend {
namespace {

constexpr std::uint64_t kChunkUnit = 256 << 10;
constexpr std::uint64_t kChunkMax = std::uint64_t{1} << 30;
constexpr std::size_t kStepBytes = 1 << 20;  // one job of the pool, which others use too
constexpr int kSessionsMax = 3;
constexpr int kInVainMax = 10;  // requests in a row after which the service has no more than before

struct Session {
  GcsService& service;
  const std::string name;
  const File file;
  const std::uint64_t chunk_bytes;
  std::string target;  // whoever knows it may write: for no log and no error
};

/// What a session says of itself.
struct Progress {
  bool is_complete = false;
  std::uint64_t kept = 0;
};

/// The answer to an object's last bytes is the object.
Result<> check_complete(const WholeAnswer& answer, const std::string& name, const Digest& digest) {
  KR_TRY(const gcs_json::Stored stored, gcs_json::parse_stored(answer.text));
  if (stored.digest == digest) return {};
  return fail(Code::kDigestMismatch, "{}: the stored object differs from the uploaded data", name);
}

/// "bytes=0-524287"; where there is no such header, nothing was kept.
Result<Progress> progress_of(const WholeAnswer& answer, const Session& session) {
  if (answer.status / 100 == 2) {
    KR_CHECK(check_complete(answer, session.name, session.file.digest));
    return Progress{.is_complete = true, .kept = session.file.bytes};
  }
  const std::string_view range = answer.headers.first("Range");
  if (range.empty()) return Progress{};
  constexpr std::string_view kBefore = "bytes=0-";
  const auto last =
      range.starts_with(kBefore) ? parse_number<std::uint64_t>(range.substr(kBefore.size())) : std::nullopt;
  if (!last || *last >= session.file.bytes)
    return fail(Code::kProtocol, "{}: the server returned an invalid Range for the resumable upload", session.name);
  return Progress{.is_complete = false, .kept = *last + 1};
}

net::Task<Progress> put(const Session& session, std::uint64_t from, std::uint64_t bytes) {
  GcsRequest request{.method = http::Method::kPut, .target = session.target, .name = session.name};
  request.is_in_session = true;
  if (bytes == 0) {
    request.headers.set("Content-Range", fmt::format("bytes */{}", session.file.bytes));
  } else {
    request.headers.set("Content-Range", fmt::format("bytes {}-{}/{}", from, from + bytes - 1, session.file.bytes));
    request.body = http::FileBody{.fd = session.file.fd, .offset = from, .length = bytes};
  }
  KR_CO_TRY(const WholeAnswer answer, co_await session.service.change(std::move(request)));
  co_return progress_of(answer, session);
}

/// Sends what the service lacks, until it lacks nothing. After a failure it is asked what it has.
net::Task<void> send_chunks(const Session& session) {
  Error why{Code::kUnavailable, session.name + ": the resumable upload is making no progress"};
  std::uint64_t kept = 0;
  bool is_kept_known = true;
  for (int in_vain = 0; in_vain < kInVainMax; ++in_vain) {
    const std::uint64_t bytes = is_kept_known ? std::min(session.chunk_bytes, session.file.bytes - kept) : 0;
    const auto progress = co_await put(session, kept, bytes);
    is_kept_known = progress.has_value();
    if (progress) {
      if (progress->is_complete) co_return Result<>();
      if (progress->kept > kept) in_vain = 0;
      kept = progress->kept;
      continue;
    }
    why = progress.error();
    if (!may_pass(why)) break;
    KR_CO_CHECK(co_await wait_after(in_vain));
  }
  co_return std::unexpected(std::move(why));
}

/// Only the path of what the service names is used: the session is where it was begun, and no answer leads elsewhere.
Result<std::string> session_target(std::string_view location) {
  if (location.starts_with('/')) return std::string(location);
  auto url = http::parse_url(location);
  if (!url) return fail(Code::kProtocol, "the server started an upload without a valid Location header");
  return std::move(url->target);
}

}  // namespace

net::Task<std::string> md5_of(net::FilePool& files, File file) {
  std::vector<char> buffer(std::min<std::uint64_t>(kStepBytes, file.bytes));
  Md5 md5;
  Sha256 sha256;
  for (std::uint64_t offset = 0; offset < file.bytes;) {
    const std::span<char> into = std::span(buffer).first(std::min<std::uint64_t>(buffer.size(), file.bytes - offset));
    const auto hash_step = [&]() -> Result<std::size_t> {
      KR_TRY(const std::size_t got, file::read_at(file.fd, into, offset));
      md5.update({into.data(), got});
      sha256.update({into.data(), got});
      return got;
    };
    KR_CO_TRY(const std::size_t got, co_await files.run(hash_step));
    if (got == 0)
      co_return fail(Code::kDigestMismatch, "the file is truncated: read {} of {} bytes", offset, file.bytes);
    offset += got;
  }
  if (sha256.finish() != file.digest)
    co_return fail(Code::kDigestMismatch, "the file does not match digest {}", file.digest);
  co_return md5.finish();
}

net::Task<std::string> content_of(net::FilePool& files, File file) {
  const auto read = [file]() -> Result<std::string> {
    std::string content(file.bytes, '\0');
    KR_TRY(const std::size_t got, file::read_at(file.fd, content, 0));
    if (got != content.size())
      return fail(Code::kDigestMismatch, "the file is truncated: read {} of {} bytes", got, file.bytes);
    return content;
  };
  co_return co_await files.run(read);
}

net::Task<void> insert(GcsService& service, gcs_json::Intended object, std::string content, std::uint64_t over) {
  // No content has 128 random bits in a row that were chosen after it was.
  const std::string boundary = fmt::format("{:016x}{:016x}", random_seed(), random_seed());
  GcsRequest request{.method = http::Method::kPost, .name = object.name};
  request.target = service.uploads({{"uploadType", "multipart"}, {"ifGenerationMatch", std::to_string(over)}});
  request.headers.set("Content-Type", "multipart/related; boundary=" + boundary);
  const std::string head = fmt::format(
      "--{0}\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n{1}\r\n"
      "--{0}\r\nContent-Type: application/octet-stream\r\n\r\n",
      boundary, gcs_json::of(object));
  request.body = head + std::move(content) + fmt::format("\r\n--{}--\r\n", boundary);
  KR_CO_TRY(const WholeAnswer answer, co_await service.change(std::move(request)));
  co_return check_complete(answer, object.name, object.digest);
}

net::Task<void> upload(GcsService& service, gcs_json::Intended object, File file, std::uint64_t chunk_bytes,
                       std::uint64_t over) {
  for (int sessions = 1;; ++sessions) {
    GcsRequest begin{.method = http::Method::kPost, .name = object.name};
    begin.target = service.uploads({{"uploadType", "resumable"}, {"ifGenerationMatch", std::to_string(over)}});
    begin.headers.set("Content-Type", "application/json; charset=UTF-8");
    begin.headers.set("X-Upload-Content-Length", std::to_string(file.bytes));
    begin.body = gcs_json::of(object);
    KR_CO_TRY(const WholeAnswer begun, co_await service.change(std::move(begin)));
    KR_CO_TRY(std::string target, session_target(begun.headers.first("Location")));
    const Session session{service, object.name, file, chunk_bytes, std::move(target)};
    auto sent = co_await send_chunks(session);
    if (sent || sent.error().code != Code::kNotFound) co_return sent;
    // The service has forgotten the session, and what it had of the file.
    if (sessions < kSessionsMax) continue;
    // To whoever writes, "not found" would be the file.
    sent.error().code = Code::kUnavailable;
    co_return sent;
  }
}

std::uint64_t chunk_bytes_for(std::uint64_t configured) {
  return std::clamp(configured / kChunkUnit * kChunkUnit, kChunkUnit, kChunkMax);
}

}  // namespace kraken::backend
