#include "src/core/metainfo.h"

#include <algorithm>

#include "src/base/assert.h"
#include "src/base/json_fields.h"

namespace kraken {
namespace {

struct MetaInfoJson {
  InfoJson info{};
  void fields(this auto& s, auto each) { each("Info", s.info, Presence::kRequired); }
};

}  // namespace

std::uint64_t MetaInfo::piece_bytes(std::uint32_t piece) const {
  KR_ASSERT(piece < piece_count());
  return std::min(piece_length, length - piece_offset(piece));
}

InfoHash MetaInfo::infohash() const {
  std::string text = fmt::format("d6:Lengthi{}e4:Name64:{}11:PieceLengthi{}e9:PieceSumsl", length, digest.hex(), piece_length);
  for (const std::uint32_t sum : piece_sums) fmt::format_to(std::back_inserter(text), "i{}e", sum);
  text += "ee";
  return InfoHash(sha1(text));
}

std::string MetaInfo::json() const {
  std::string text = fmt::format(R"({{"Info":{{"PieceLength":{},"PieceSums":)", piece_length);
  if (piece_sums.empty()) {
    text += "null";
  } else {
    char before = '[';
    for (const std::uint32_t sum : piece_sums) {
      fmt::format_to(std::back_inserter(text), "{}{}", before, sum);
      before = ',';
    }
    text += ']';
  }
  fmt::format_to(std::back_inserter(text), R"(,"Name":"{}","Length":{}}}}})", digest.hex(), length);
  return text;
}

Result<MetaInfo> MetaInfo::parse(std::string_view json) {
  auto document = parse_message<MetaInfoJson>(json);
  if (!document) return fail(Code::kInvalidArgument, "metainfo: {}", document.error().detail);
  return of(std::move(document->info));
}

Result<MetaInfo> MetaInfo::of(InfoJson info) {
  if (info.piece_sums.size() > kPiecesMax) return fail(Code::kInvalidArgument, "metainfo: PieceSums is too long");
  KR_TRY(const Digest name, Digest::from_hex(info.name));
  MetaInfo made{name, info.length, info.piece_length, std::move(info.piece_sums)};
  KR_CHECK(made.check());
  return made;
}

Result<> MetaInfo::check() const {
  if (piece_length == 0) return fail(Code::kInvalidArgument, "metainfo: piece length 0");
  const std::uint64_t pieces = length / piece_length + (length % piece_length != 0 ? 1 : 0);
  if (pieces > kPiecesMax) {
    return fail(Code::kTooLarge, "{} bytes are {} pieces of {} bytes, more than {}; raise metainfogen.piece_lengths", length,
                pieces, piece_length, kPiecesMax);
  }
  if (pieces != piece_sums.size()) {
    return fail(Code::kInvalidArgument, "metainfo: {} piece sums where the length makes {}", piece_sums.size(), pieces);
  }
  return {};
}

PieceLengths::PieceLengths() : lengths_{{0, 4u << 20}} {}

Result<PieceLengths> PieceLengths::make(std::map<std::uint64_t, std::uint64_t> lengths) {
  if (lengths.empty()) return fail(Code::kInvalidArgument, "piece_lengths is empty; Uber Kraken's default is {{0: 4MB}}");
  for (const auto& [size, length] : lengths) {
    if (length == 0 || length % PieceSummer::kUnitBytes != 0) {
      return fail(Code::kInvalidArgument, "piece length {} (for blobs from {} bytes) is not a multiple of {} bytes", length, size,
                  PieceSummer::kUnitBytes);
    }
  }
  PieceLengths made;
  made.lengths_ = std::move(lengths);
  return made;
}

std::uint64_t PieceLengths::of(std::uint64_t blob_bytes) const {
  const auto above = lengths_.upper_bound(blob_bytes);
  return above == lengths_.begin() ? above->second : std::prev(above)->second;
}

void PieceSummer::update(std::string_view bytes) {
  bytes_ += bytes.size();
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, kUnitBytes - unit_bytes_);
    unit_ = crc32(part, unit_);
    unit_bytes_ += part.size();
    bytes.remove_prefix(part.size());
    if (unit_bytes_ == kUnitBytes) {
      units_.push_back(unit_);
      unit_ = 0;
      unit_bytes_ = 0;
    }
  }
}

void PieceSummer::add_piece(std::uint32_t sum, std::uint64_t bytes) {
  KR_ASSERT(unit_bytes_ == 0 && bytes > 0);
  bytes_ += bytes;
  // Combining is linear, so units with the sum zero add nothing to the last one's.
  units_.resize(units_.size() + bytes / kUnitBytes);
  unit_bytes_ = bytes % kUnitBytes;
  (unit_bytes_ == 0 ? units_.back() : unit_) = sum;
}

std::vector<std::uint32_t> PieceSummer::finish(std::uint64_t piece_length) const {
  KR_ASSERT(piece_length > 0 && (piece_length % kUnitBytes == 0 || (bytes_ <= kUnitBytes && piece_length >= bytes_)));
  std::vector<std::uint32_t> sums;
  std::uint64_t piece_bytes = 0;
  const auto add = [&](std::uint32_t sum, std::uint64_t sum_bytes) {
    if (piece_bytes == 0) {
      sums.push_back(sum);
    } else {
      sums.back() = crc32_combine(sums.back(), sum, sum_bytes);
    }
    piece_bytes += sum_bytes;
    if (piece_bytes >= piece_length) piece_bytes = 0;
  };
  for (const std::uint32_t unit : units_) add(unit, kUnitBytes);
  if (unit_bytes_ > 0) add(unit_, unit_bytes_);
  return sums;
}

MetaInfo make_metainfo(std::string_view blob, std::uint64_t piece_length) {
  MetaInfo made{.digest = Digest::of(blob), .length = blob.size(), .piece_length = piece_length, .piece_sums = {}};
  for (std::uint64_t at = 0; at < blob.size(); at += piece_length) made.piece_sums.push_back(crc32(blob.substr(at, piece_length)));
  return made;
}

}  // namespace kraken
