#include "src/agent/pass_through.h"

#include <algorithm>
#include <cstring>

#include "src/base/log.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr Duration kMemoryWait = 1min;
constexpr std::size_t kAttemptsMax = 3;

}  // namespace

net::Task<PassingMemory::Share> PassingMemory::take(std::uint64_t bytes) {
  for (;;) {
    const auto seen = given_back_.version();
    {
      std::scoped_lock lock(mutex_);
      if (taken_ == 0 || taken_ + bytes <= bytes_max_) {
        taken_ += bytes;
        co_return Share(this, bytes);
      }
    }
    auto waited = co_await given_back_.wait(seen, kMemoryWait);
    if (!waited && waited.error().code == Code::kDeadlineExceeded)
      co_return fail(Code::kOverloaded,
                     "the agent's disk is full, and too many blobs are already being streamed without caching");
    if (!waited) co_return std::unexpected(waited.error());
  }
}

void PassingMemory::give_back(std::uint64_t bytes) {
  {
    std::scoped_lock lock(mutex_);
    taken_ -= bytes;
  }
  given_back_.notify();
}

net::Task<void> PassThrough::fetch(std::uint32_t piece) {
  const std::uint64_t bytes = metainfo_.piece_bytes(piece);
  piece_.reset();
  content_ = std::string();
  share_ = PassingMemory::Share();
  KR_CO_TRY(share_, co_await memory_.take(bytes));
  for (std::size_t attempt = 0;; ++attempt) {
    auto got = co_await cluster_.part(ns_, metainfo_.digest, metainfo_.piece_offset(piece), bytes, attempt);
    if (got && crc32(*got) == metainfo_.piece_sums[piece]) {
      content_ = *std::move(got);
      break;
    }
    Error error = got ? Error{Code::kCorrupt, fmt::format("a node returned corrupt data for piece {} of {}", piece,
                                                          metainfo_.digest.str())}
                      : got.error();
    log::warn("agent.passing_failed", "digest={} piece={} error={}", metainfo_.digest.str(), piece, error.to_string());
    if (attempt + 1 == kAttemptsMax || error.code == Code::kCancelled) co_return std::unexpected(std::move(error));
  }
  if (piece == hashed_) {
    hasher_.update(content_);
    if (++hashed_ == metainfo_.piece_count() && hasher_.finish() != metainfo_.digest)
      co_return fail(Code::kDigestMismatch, "digest mismatch in downloaded blob {}", metainfo_.digest.str());
  }
  piece_ = piece;
  co_return Result<>{};
}

net::Task<std::size_t> PassThrough::read(std::uint64_t offset, std::span<char> into) {
  const auto piece = static_cast<std::uint32_t>(offset / metainfo_.piece_length);
  if (piece_ != piece) KR_CO_CHECK(co_await fetch(piece));
  const auto rest = std::string_view(content_).substr(static_cast<std::size_t>(offset - metainfo_.piece_offset(piece)));
  const std::size_t bytes = std::min(rest.size(), into.size());
  std::memcpy(into.data(), rest.data(), bytes);
  co_return bytes;
}

}  // namespace kraken::agent
