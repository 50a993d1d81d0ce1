#include "src/core/midstates.h"

#include <openssl/sha.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <boost/endian/conversion.hpp>
#include <cstring>
#include <utility>

#include "src/base/metrics.h"

namespace kraken {
namespace {

constexpr std::size_t kLaneBytes = Midstates::kLaneBytes;

std::atomic<std::size_t> spans_kept{0};

std::uint64_t spans_ending_in(std::uint64_t offset, std::uint64_t length) {
  return (offset + length) / Midstates::kSpanBytes - offset / Midstates::kSpanBytes;
}

/// To the order of the wire, and back.
Sha256Lanes big_endian(Sha256Lanes lanes) {
  for (Sha256State& state : lanes)
    for (std::uint32_t& word : state) boost::endian::native_to_big_inplace(word);
  return lanes;
}

metrics::Counter& spans_hashed(std::string_view midstates) {
  return metrics::counter("kr_sha256_spans_total",
                          "Spans of 512 KiB hashed from SHA-256 midstates supplied by another host",
                          {{"midstates", std::string(midstates)}});
}

metrics::Counter& right_spans = spans_hashed("right");
metrics::Counter& wrong_spans = spans_hashed("wrong");

}  // namespace

Midstates::~Midstates() { spans_kept -= spans_.size(); }

std::string Midstates::encode(std::uint64_t offset, std::uint64_t length) const {
  std::string encoded;
  const std::uint64_t spans = spans_ending_in(offset, length);
  for (std::uint64_t i = 0; i < spans; ++i) {
    const auto lanes = of(offset / kSpanBytes + i);
    if (!lanes) continue;
    encoded.resize(spans * kBytes);
    std::memcpy(&encoded[i * kBytes], big_endian(*lanes).data(), kBytes);
  }
  return encoded;
}

void Midstates::decode(std::uint64_t offset, std::uint64_t length, std::string_view encoded) {
  if (encoded.size() != spans_ending_in(offset, length) * kBytes) return;
  for (std::size_t i = 0; i < encoded.size() / kBytes; ++i) {
    Sha256Lanes lanes;
    std::memcpy(lanes.data(), &encoded[i * kBytes], kBytes);
    if (lanes != Sha256Lanes{}) set(offset / kSpanBytes + i, big_endian(lanes));
  }
}

std::optional<Sha256Lanes> Midstates::of(std::uint64_t span) const {
  const std::scoped_lock lock(mutex_);
  const auto found = spans_.find(span);
  return found == spans_.end() ? std::nullopt : std::optional(found->second);
}

void Midstates::set(std::uint64_t span, const Sha256Lanes& lanes) {
  const std::scoped_lock lock(mutex_);
  if (!spans_.insert_or_assign(span, lanes).second) return;
  by_age_.push_back(span);
  if (++spans_kept <= kSpansMax && spans_.size() <= spans_max_) return;
  spans_.erase(by_age_.front());
  by_age_.pop_front();
  --spans_kept;
}

struct BlobHasher::Context : SHA256_CTX {
  Context() { SHA256_Init(this); }
  Sha256State state() const { return std::to_array(h); }
  /// REQUIRES: no part of a block waits, and `bytes` are whole blocks.
  void go_on_from(const Sha256State& state, std::uint64_t bytes) {
    std::ranges::copy(state, h);
    Nl = static_cast<std::uint32_t>(bytes * 8);
    Nh = static_cast<std::uint32_t>(bytes * 8 >> 32);
  }

  Sha256Lanes noted{};  // of the span that is being hashed lane by lane
};

BlobHasher::BlobHasher(std::shared_ptr<Midstates> midstates, Observer observer)
    : midstates_(std::move(midstates)), observer_(std::move(observer)), context_(std::make_unique<Context>()) {}

BlobHasher::~BlobHasher() = default;

void BlobHasher::update(std::string_view bytes) {
  while (!bytes.empty()) {
    std::size_t taken = hash_span(bytes);
    if (taken == 0) taken = hash_lane(bytes);
    bytes.remove_prefix(taken);
    bytes_ += taken;
  }
}

void BlobHasher::start_at(std::uint64_t offset, const Sha256State& state) {
  bytes_ = forked_at_ = offset;
  forked_from_ = state;
  context_->go_on_from(state, offset);
}

Sha256State BlobHasher::state() const { return context_->state(); }

std::unique_ptr<BlobHasher> BlobHasher::fork(std::uint64_t offset) const {
  const auto lanes = midstates_->of(offset / Midstates::kSpanBytes);
  if (!lanes || offset % Midstates::kSpanBytes != 0) return nullptr;
  auto made = std::make_unique<BlobHasher>(midstates_);
  made->start_at(offset, lanes->front());
  return made;
}

bool BlobHasher::join(const BlobHasher& fork) {
  if (fork.forked_at_ != bytes_ || fork.forked_from_ != context_->state()) return false;
  *context_ = *fork.context_;
  bytes_ = fork.bytes_;
  return true;
}

std::size_t BlobHasher::hash_span(std::string_view bytes) {
  const std::size_t first = bytes_ % Midstates::kSpanBytes / kLaneBytes;
  const std::size_t count = std::bit_floor(std::min(bytes.size() / kLaneBytes, context_->noted.size() - first));
  if (bytes_ % kLaneBytes != 0 || count * kLaneBytes < Midstates::kUsefulBytesMin || bytes_ < distrusted_until_)
    return 0;
  const std::optional<Sha256Lanes> span = midstates_->of(bytes_ / Midstates::kSpanBytes);
  if (!span) return 0;
  const auto begins = std::span(*span).subspan(first, count);
  Sha256Lanes ends{};
  std::ranges::copy(begins, ends.begin());
  if (!sha256_lanes(ends, bytes.data(), kLaneBytes, count)) return 0;
  const bool is_one_chain =
      begins.front() == context_->state() && std::equal(begins.begin() + 1, begins.end(), ends.begin());
  (is_one_chain ? right_spans : wrong_spans).add(static_cast<double>(count) / static_cast<double>(ends.size()));
  if (!is_one_chain) {
    distrusted_until_ = bytes_ + count * kLaneBytes;
    return 0;
  }
  std::ranges::copy(begins, &context_->noted[first]);
  context_->go_on_from(ends[count - 1], bytes_ + count * kLaneBytes);
  if (observer_) std::ranges::for_each(std::span(ends).first(count), observer_);
  return count * kLaneBytes;
}

std::size_t BlobHasher::hash_lane(std::string_view bytes) {
  if (bytes_ % kLaneBytes == 0) {
    const std::size_t lane = bytes_ % Midstates::kSpanBytes / kLaneBytes;
    context_->noted[lane] = context_->state();
    const bool has_all_lanes = lane + 1 == context_->noted.size() && bytes_ - forked_at_ >= lane * kLaneBytes;
    if (has_all_lanes) midstates_->set(bytes_ / Midstates::kSpanBytes, context_->noted);
  }
  const std::size_t taken = std::min<std::size_t>(bytes.size(), kLaneBytes - bytes_ % kLaneBytes);
  SHA256_Update(context_.get(), bytes.data(), taken);
  if (observer_ && (bytes_ + taken) % kLaneBytes == 0) observer_(context_->state());
  return taken;
}

Digest BlobHasher::finish() {
  Digest::Raw raw;
  SHA256_Final(raw.data(), context_.get());
  return Digest(raw);
}

}  // namespace kraken
