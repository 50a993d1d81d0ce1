#include "storage/backend/s3/s3_upload.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "src/base/file.h"
#include "src/base/log.h"
#include "src/net/file_pool.h"
#include "src/net/parallel.h"
#include "storage/backend/s3/s3_xml.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kMiB = 1 << 20;
// "Amazon S3 multipart upload limits"
constexpr std::uint64_t kPartsMax = 10'000;
constexpr std::uint64_t kPartBytesMin = 5 * kMiB;
constexpr std::uint64_t kPartBytesMax = 5 * 1024 * kMiB;

constexpr std::size_t kHashStepBytes = 1 * kMiB;  // one job of the pool, which others use too
constexpr int kTriesMax = 5;
constexpr Duration kCompletionSilence = 60s;
constexpr Duration kSlotTriedAfter = 100ms;

/// Shared by the tasks that send its parts, all on one loop.
struct Upload {
  S3Service& service;
  const std::string key;
  const File file;
  const FileParts parts;
  std::string id;
  std::vector<std::string> etags;
  std::size_t next = 0;
  bool failed = false;

  S3Request request(http::Method method, sigv4::Query query = {}) const {
    query.emplace_back("uploadId", id);
    return {.method = method, .key = key, .query = std::move(query)};
  }
};

/// The request's answer, asked for again while its failure may pass: for what may be done twice.
net::Task<WholeAnswer> change_patiently(S3Service& service, S3Request request) {
  for (int tries = 1;; ++tries) {
    auto answer = co_await service.change(request);
    if (answer || tries == kTriesMax || !may_pass(answer.error())) co_return answer;
    KR_CO_CHECK(co_await wait_after(tries));
  }
}

net::Task<void> send_part(Upload& upload, std::size_t index) {
  const std::uint64_t offset = index * upload.parts.bytes;
  S3Request request = upload.request(http::Method::kPut, {{"partNumber", std::to_string(index + 1)}});
  request.body = http::FileBody{
      .fd = upload.file.fd, .offset = offset, .length = std::min(upload.parts.bytes, upload.file.bytes - offset)};
  request.payload = upload.parts.digests[index];
  KR_CO_TRY(const WholeAnswer answer, co_await change_patiently(upload.service, std::move(request)));
  upload.etags[index] = answer.headers.first("ETag");
  if (upload.etags[index].empty())
    co_return fail(Code::kProtocol, "{}: the server returned no ETag for part {}", upload.key, index + 1);
  co_return Result<>();
}

/// One part after the other, until none is left or one has failed. Whoever is not the first needs a slot for each.
net::Task<void> send_some(std::shared_ptr<Upload> upload, bool is_first) {
  while (upload->next < upload->etags.size() && !upload->failed) {
    std::optional<Slots::Slot> slot;
    if (!is_first) slot = upload->service.slots().try_take();
    if (!is_first && !slot) {
      // Not in line with others: the first one may send all that is left meanwhile.
      KR_CO_CHECK(co_await net::sleep_for(kSlotTriedAfter));
      continue;
    }
    auto sent = co_await send_part(*upload, upload->next++);
    if (sent) continue;
    upload->failed = true;
    co_return sent;
  }
  co_return Result<>();
}

net::Task<void> send_all(std::shared_ptr<Upload> upload, std::size_t at_once) {
  std::vector<net::Task<void>> tasks;
  for (std::size_t i = 0; i < std::clamp<std::size_t>(at_once, 1, upload->etags.size()); ++i)
    tasks.push_back(send_some(upload, i == 0));
  const std::size_t width = tasks.size();
  const auto results = co_await net::parallel(std::move(tasks), width);
  for (const Result<>& result : results) KR_CO_CHECK(result);
  co_return Result<>();
}

/// S3 answers 200 before it has put the parts together, and says in the body how that went.
net::Task<void> try_complete(Upload& upload) {
  S3Request request = upload.request(http::Method::kPost);
  const std::string body = s3_xml::completion(upload.etags);
  request.payload = Digest::of(body);
  request.body = body;
  request.silence = kCompletionSilence;
  KR_CO_TRY(const WholeAnswer answer, co_await upload.service.change(request));
  if (s3_xml::is_completion(answer.text)) co_return Result<>();
  co_return std::unexpected(upload.service.refusal(request, 200, answer.text));
}

net::Task<void> complete(Upload& upload) {
  for (int tries = 1;; ++tries) {
    auto done = co_await try_complete(upload);
    // An earlier try may have succeeded, though its answer was lost: then the upload is gone and the object is there.
    if (!done && done.error().code == Code::kNotFound && tries > 1)
      co_return fail(Code::kOutcomeUnknown, "{}", done.error().detail);
    if (done || tries == kTriesMax || !may_pass(done.error())) co_return done;
    KR_CO_CHECK(co_await wait_after(tries));
  }
}

net::Task<void> take_back(Upload& upload) {
  const auto aborted = co_await change_patiently(upload.service, upload.request(http::Method::kDelete));
  if (!aborted && aborted.error().code != Code::kNotFound)
    log::warn("s3.upload_left",
              "key={} error={} help=\"add a bucket lifecycle rule to abort incomplete multipart uploads\"", upload.key,
              aborted.error().to_string());
  co_return Result<>();
}

}  // namespace

std::uint64_t part_bytes_for(std::uint64_t file_bytes, std::uint64_t configured) {
  const std::uint64_t needed = (file_bytes + kPartsMax - 1) / kPartsMax;
  const std::uint64_t in_mib = (needed + kMiB - 1) / kMiB * kMiB;
  return std::max(std::clamp(configured, kPartBytesMin, kPartBytesMax), in_mib);
}

net::Task<FileParts> hash_parts(net::FilePool& files, File file, std::uint64_t part_bytes) {
  FileParts parts{.bytes = part_bytes, .digests = {}};
  std::vector<char> buffer(kHashStepBytes);
  Sha256 whole;
  const bool is_one = file.bytes <= part_bytes;
  for (std::uint64_t offset = 0; offset < file.bytes;) {
    const std::uint64_t end = std::min(offset + part_bytes, file.bytes);
    Sha256 part;
    while (offset < end) {
      const std::span<char> into = std::span(buffer).first(std::min<std::uint64_t>(buffer.size(), end - offset));
      const auto hash_step = [&]() -> Result<std::size_t> {
        KR_TRY(const std::size_t got, file::read_at(file.fd, into, offset));
        whole.update({into.data(), got});
        if (!is_one) part.update({into.data(), got});
        return got;
      };
      KR_CO_TRY(const std::size_t got, co_await files.run(hash_step));
      if (got == 0)
        co_return fail(Code::kDigestMismatch, "the file is truncated: read {} of {} bytes", offset, file.bytes);
      offset += got;
    }
    parts.digests.push_back(is_one ? file.digest : part.finish());
  }
  if (whole.finish() != file.digest)
    co_return fail(Code::kDigestMismatch, "the file does not match digest {}", file.digest);
  co_return parts;
}

net::Task<void> upload_parts(S3Service& service, std::string key, http::Headers headers, File file, FileParts parts,
                             std::size_t at_once) {
  const std::size_t count = parts.digests.size();
  const auto upload = std::make_shared<Upload>(service, std::move(key), file, std::move(parts));
  upload->etags.resize(count);
  // Never asked twice: an answer that is lost leaves an upload whose id nobody knows.
  S3Request begin{.method = http::Method::kPost, .key = upload->key, .query = {{"uploads", ""}}, .headers = headers};
  KR_CO_TRY(const WholeAnswer begun, co_await service.change(std::move(begin)));
  KR_CO_TRY(upload->id, s3_xml::parse_upload_id(begun.text));
  auto done = co_await send_all(upload, at_once);
  if (done) done = co_await complete(*upload);
  if (!done) KR_CO_CHECK(co_await take_back(*upload));
  co_return done;
}

}  // namespace kraken::backend
