#pragma once
// Midstates: where the SHA-256 of a blob stands at sixteen places in each of its spans. SHA-256 is one chain in which
// every step waits for the one before, but a vector unit works on sixteen chains at once. So the host that hashes a
// blob first notes its midstates and sends them along with the bytes, and every other host hashes the sixteen lanes of
// a span side by side. Each lane has to arrive at the midstate that the next one began from, or the span is hashed
// again in the usual way: a wrong midstate costs time and never changes a digest, so nobody has to be trusted for it.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "src/core/digest.h"
#include "src/core/sha256_lanes.h"

namespace kraken {

/// Of one blob. Threads: any.
class Midstates {
 public:
  static constexpr std::uint64_t kSpanBytes = 512 << 10;
  static constexpr std::uint64_t kLaneBytes = kSpanBytes / std::tuple_size_v<Sha256Lanes>;
  static constexpr std::uint64_t kUsefulBytesMin = 4 * kLaneBytes;
  /// Those of one span as they are sent: the state before each lane, its words big-endian. Zeros: not known.
  static constexpr std::size_t kBytes = sizeof(Sha256Lanes);
  /// Of all blobs of a process together: 16 MB for 16 GiB.
  static constexpr std::size_t kSpansMax = 32768;

  /// Beyond either limit, a new span replaces this blob's oldest.
  explicit Midstates(std::size_t spans_max = 4096) : spans_max_(spans_max) {}
  ~Midstates();
  Midstates(const Midstates&) = delete;
  Midstates& operator=(const Midstates&) = delete;

  /// What is sent with [offset, offset + length) of the blob: those of the spans that end in it. "": none is known.
  std::string encode(std::uint64_t offset, std::uint64_t length) const;
  /// What came with that range. Ignored where it is not as long as `encode` makes it.
  void decode(std::uint64_t offset, std::uint64_t length, std::string_view encoded);

  std::optional<Sha256Lanes> of(std::uint64_t span) const;
  void set(std::uint64_t span, const Sha256Lanes& lanes);

 private:
  const std::size_t spans_max_;
  mutable std::mutex mutex_;
  std::map<std::uint64_t, Sha256Lanes> spans_;
  std::deque<std::uint64_t> by_age_;
};

/// SHA-256 of a blob from its first byte, which uses the midstates that are known and notes the others. Only an
/// `update` of at least kUsefulBytesMin gains by them. Threads: one owner.
class BlobHasher {
 public:
  /// Receives the state after each whole lane, in order.
  using Observer = std::function<void(const Sha256State&)>;
  explicit BlobHasher(std::shared_ptr<Midstates> midstates, Observer observer = {});
  ~BlobHasher();
  BlobHasher(const BlobHasher&) = delete;
  BlobHasher& operator=(const BlobHasher&) = delete;

  void update(std::string_view bytes);
  /// Starts inside the blob. REQUIRES: nothing was hashed; `offset` is a multiple of 64.
  void start_at(std::uint64_t offset, const Sha256State& state);
  /// After the last whole block.
  Sha256State state() const;
  /// A hasher for the bytes from `offset` on, which another thread may use. Null unless a span with known midstates
  /// begins there.
  std::unique_ptr<BlobHasher> fork(std::uint64_t offset) const;
  /// Continues from where a fork has arrived. False, without a change, unless it began exactly where this one stands.
  bool join(const BlobHasher& fork);
  /// Once.
  Digest finish();
  std::uint64_t bytes() const { return bytes_; }

 private:
  struct Context;
  /// Each says how many of the bytes it took. This one several lanes of a span or none,
  std::size_t hash_span(std::string_view bytes);
  /// and this one those up to the next lane.
  std::size_t hash_lane(std::string_view bytes);

  const std::shared_ptr<Midstates> midstates_;
  const Observer observer_;
  const std::unique_ptr<Context> context_;
  std::uint64_t bytes_ = 0;
  std::uint64_t distrusted_until_ = 0;  // the midstates before this offset were wrong
  std::uint64_t forked_at_ = 0;
  Sha256State forked_from_{};
};

}  // namespace kraken
