#include "src/core/midstates.h"

#include <openssl/sha.h>

#include <algorithm>
#include <atomic>
#include <boost/endian/conversion.hpp>
#include <cstring>
#include <utility>

#include "src/base/metrics.h"

namespace kraken {
namespace {

constexpr std::size_t kLaneBytes = Midstates::kSpanBytes / std::tuple_size_v<Sha256Lanes>;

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
  if (spans_kept >= kSpansMax && !spans_.contains(span)) return;
  if (spans_.insert_or_assign(span, lanes).second) ++spans_kept;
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

BlobHasher::BlobHasher(std::shared_ptr<Midstates> midstates)
    : midstates_(std::move(midstates)), context_(std::make_unique<Context>()) {}

BlobHasher::~BlobHasher() = default;

void BlobHasher::update(std::string_view bytes) {
  while (!bytes.empty()) {
    std::size_t taken = hash_span(bytes);
    if (taken == 0) taken = hash_lane(bytes);
    bytes.remove_prefix(taken);
    bytes_ += taken;
  }
}

std::unique_ptr<BlobHasher> BlobHasher::fork(std::uint64_t offset) const {
  const auto lanes = midstates_->of(offset / Midstates::kSpanBytes);
  if (!lanes || offset % Midstates::kSpanBytes != 0) return nullptr;
  auto made = std::make_unique<BlobHasher>(midstates_);
  made->bytes_ = made->forked_at_ = offset;
  made->forked_from_ = lanes->front();
  made->context_->go_on_from(lanes->front(), offset);
  return made;
}

bool BlobHasher::join(const BlobHasher& fork) {
  if (fork.forked_at_ != bytes_ || fork.forked_from_ != context_->state()) return false;
  *context_ = *fork.context_;
  bytes_ = fork.bytes_;
  return true;
}

std::size_t BlobHasher::hash_span(std::string_view bytes) {
  if (bytes_ % Midstates::kSpanBytes != 0 || bytes.size() < Midstates::kSpanBytes) return 0;
  const std::optional<Sha256Lanes> begins = midstates_->of(bytes_ / Midstates::kSpanBytes);
  if (!begins) return 0;
  Sha256Lanes ends = *begins;
  if (!sha256_lanes(ends, bytes.data(), kLaneBytes)) return 0;
  const bool is_one_chain =
      begins->front() == context_->state() && std::equal(begins->begin() + 1, begins->end(), ends.begin());
  (is_one_chain ? right_spans : wrong_spans).add();
  if (!is_one_chain) return 0;
  context_->go_on_from(ends.back(), bytes_ + Midstates::kSpanBytes);
  return Midstates::kSpanBytes;
}

std::size_t BlobHasher::hash_lane(std::string_view bytes) {
  if (bytes_ % kLaneBytes == 0) {
    const std::size_t lane = bytes_ % Midstates::kSpanBytes / kLaneBytes;
    context_->noted[lane] = context_->state();
    if (lane + 1 == context_->noted.size()) midstates_->set(bytes_ / Midstates::kSpanBytes, context_->noted);
  }
  const std::size_t taken = std::min<std::size_t>(bytes.size(), kLaneBytes - bytes_ % kLaneBytes);
  SHA256_Update(context_.get(), bytes.data(), taken);
  return taken;
}

Digest BlobHasher::finish() {
  Digest::Raw raw;
  SHA256_Final(raw.data(), context_.get());
  return Digest(raw);
}

}  // namespace kraken
