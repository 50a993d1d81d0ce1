#include "src/node/backup/stream.h"

namespace kraken::backup {
namespace {

net::Task<std::string> fill_chunk(const blobs::BodyReader& read, bool& has_ended) {
  std::string chunk;
  std::size_t used = 0;
  while (!has_ended && used < kChunkBytes) {
    if (used == chunk.size()) chunk.resize(used == 0 ? 16 << 10 : kChunkBytes);  // most blobs are small
    KR_CO_TRY(const std::size_t got, co_await read(std::span(chunk).subspan(used)));
    has_ended = got == 0;
    used += got;
  }
  chunk.resize(used);
  co_return chunk;
}

struct VerifiedStream {
  Job& job;
  Stream stream;
  Digest digest;
  std::uint64_t left;
  net::Pace* pace;
  Sha256 hash = {};

  net::Task<std::string> next() {
    KR_CO_TRY(std::string chunk, co_await stream());
    if (chunk.size() > left || (chunk.empty() && hash.peek() != digest))
      co_return fail(Code::kDigestMismatch, "the content does not match {}", digest.str());
    if (chunk.empty()) co_return chunk;
    left -= chunk.size();
    job.progress.bytes += chunk.size();
    if (pace != nullptr) KR_CO_CHECK(co_await pace->take(chunk.size()));
    KR_CO_CHECK(co_await job.compute([&] {
      hash.update(chunk);
      return Result<>();
    }));
    co_return chunk;
  }
};

}  // namespace

Stream stream_of(Job& job, Part part) {
  return [&job, part = std::move(part), next = std::uint64_t{0}]() mutable {
    const std::uint64_t offset = std::exchange(next, std::min(next + kChunkBytes, part->size()));
    return job.pool.run([part, offset] { return part->read(offset, kChunkBytes); });
  };
}

Stream stream_of(blobs::BodyReader read) {
  return [read = std::move(read), has_ended = false]() mutable { return fill_chunk(read, has_ended); };
}

Stream verified(Job& job, Stream stream, Digest digest, std::uint64_t size, net::Pace* pace) {
  return [self = std::make_shared<VerifiedStream>(job, std::move(stream), digest, size, pace)] { return self->next(); };
}

net::Task<> consume(Job& job, Stream stream, std::function<Result<>(std::string_view)> each) {
  for (;;) {
    KR_CO_TRY(const std::string chunk, co_await stream());
    if (chunk.empty()) co_return Result<>();
    if (each) KR_CO_CHECK(co_await job.compute([&] { return each(chunk); }));
  }
}

net::Task<Part> spool(Job& job, Stream stream) {
  const auto file = std::make_shared<Spool>(job.spool_directory());
  KR_CO_CHECK(co_await consume(job, std::move(stream), [&](std::string_view chunk) { return file->append(chunk); }));
  co_return file;
}

bool is_damage(const Error& error) {
  return error.code == Code::kNotFound || error.code == Code::kCorrupt || error.code == Code::kDigestMismatch;
}

}  // namespace kraken::backup
