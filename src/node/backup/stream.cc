#include "src/node/backup/stream.h"

namespace kraken::backup {
namespace {

constexpr std::size_t kChunkBytes = 1 << 20;

/// Fills the whole buffer, unless the content ends first.
struct FillingReader {
  http::BodyReader content;
  bool has_ended = false;

  net::Task<std::size_t> operator()(std::span<char> into) {
    std::size_t used = 0;
    while (!has_ended && used < into.size()) {
      KR_CO_TRY(const std::size_t bytes, co_await content(into.subspan(used)));
      has_ended = bytes == 0;
      used += bytes;
    }
    co_return used;
  }
};

struct VerifyingReader {
  Job& job;
  FillingReader fill;
  Digest digest;
  std::uint64_t left;
  net::Pace* pace;
  Sha256 hash = {};

  net::Task<std::size_t> read(std::span<char> into) {
    KR_CO_TRY(const std::size_t bytes, co_await fill(into));
    if (bytes > left || (bytes == 0 && hash.peek() != digest))
      co_return fail(Code::kDigestMismatch, "the content does not match {}", digest);
    if (bytes == 0) co_return bytes;
    left -= bytes;
    job.progress.bytes += bytes;
    if (pace != nullptr) KR_CO_CHECK(co_await pace->take(bytes));
    KR_CO_CHECK(co_await job.compute([&] {
      hash.update({into.data(), bytes});
      return Result<>();
    }));
    co_return bytes;
  }
};

net::Task<std::size_t> copy_into(std::span<char> into, net::Task<std::string> reading) {
  KR_CO_TRY(const std::string bytes, co_await std::move(reading));
  co_return bytes.copy(into.data(), into.size());
}

}  // namespace

http::BodyReader copying_reader(std::function<net::Task<std::string>(std::size_t)> read) {
  return [read = std::move(read)](std::span<char> into) { return copy_into(into, read(into.size())); };
}

http::BodyReader reader_of(Job& job, Part part) {
  return copying_reader([&job, part = std::move(part), next = std::uint64_t{0}](std::size_t bytes_max) mutable {
    const std::uint64_t offset = std::exchange(next, std::min(next + bytes_max, part->size()));
    return job.pool.run([part, offset, bytes_max] { return part->read(offset, bytes_max); });
  });
}

http::BodyReader reader_of(std::shared_ptr<backend::Download> download) {
  return [download = std::move(download)](std::span<char> into) { return download->read(into); };
}

http::BodyReader verified(Job& job, http::BodyReader content, Digest digest, std::uint64_t size, net::Pace* pace) {
  const auto reader = std::make_shared<VerifyingReader>(job, FillingReader{std::move(content)}, digest, size, pace);
  return [reader](std::span<char> into) { return reader->read(into); };
}

Chunker::Chunker(http::BodyReader content) : fill_(FillingReader{std::move(content)}) {}

net::Task<std::string> Chunker::next() {
  std::string chunk(chunk_bytes_, '\0');
  KR_CO_TRY(const std::size_t bytes, co_await fill_(chunk));
  if (bytes == chunk.size()) chunk_bytes_ = kChunkBytes;
  chunk.resize(bytes);
  co_return chunk;
}

net::Task<> consume(Job& job, http::BodyReader content, std::function<Result<>(std::string_view)> each) {
  for (Chunker chunks(std::move(content));;) {
    KR_CO_TRY(const std::string chunk, co_await chunks.next());
    if (chunk.empty()) co_return Result<>();
    if (each) KR_CO_CHECK(co_await job.compute([&] { return each(chunk); }));
  }
}

net::Task<Part> spool(Job& job, http::BodyReader content) {
  const auto file = std::make_shared<Spool>(job.spool_directory());
  KR_CO_CHECK(co_await consume(job, std::move(content), [&](std::string_view chunk) { return file->append(chunk); }));
  co_return file;
}

bool is_damage(const Error& error) {
  return error.code == Code::kNotFound || error.code == Code::kCorrupt || error.code == Code::kDigestMismatch;
}

}  // namespace kraken::backup
