#include "src/core/torrent_info.h"

#include <algorithm>

#include "src/base/codec.h"
#include "src/base/json_fields.h"
#include "src/core/base64.h"

namespace kraken {
namespace {

struct GrowingJson {
  InfoJson info{};
  std::string swarm{}, source{};
  void fields(this auto& s, auto each) {
    s.info.fields(each);
    each("Swarm", s.swarm, Presence::kRequired);
    each("Source", s.source, Presence::kRequired);
  }
};

struct TorrentJson {
  std::optional<GrowingJson> growing{};
  InfoJson info{};
  std::optional<std::uint64_t> first{};
  std::optional<std::string> hashes{};  // in base64
  void fields(this auto& s, auto each) {
    each("Growing", s.growing);
    if (!s.growing) each("Info", s.info, Presence::kRequired);
    each("First", s.first, Presence::kNullable);
    each("Hashes", s.hashes, Presence::kNullable);
  }
};

Result<TorrentInfo> parse_growing(const GrowingJson& growing) {
  KR_TRY(const Digest digest, Digest::from_hex(growing.info.name));
  KR_TRY(const Digest swarm, Digest::from_hex(growing.swarm));
  return TorrentInfo::growing(digest, growing.info.length, growing.info.piece_length, {swarm, growing.source});
}

}  // namespace

PieceHash last_piece_hash(const Digest& digest) { return decode_hashes(digest.raw()).front(); }

std::string encode_hashes(std::span<const PieceHash> hashes) {
  Writer out;
  for (const PieceHash& hash : hashes)
    for (const std::uint32_t word : hash) out.u32(word);
  return out.take();
}

std::vector<PieceHash> decode_hashes(std::string_view bytes) {
  Reader in(bytes);
  std::vector<PieceHash> hashes(bytes.size() / sizeof(PieceHash));
  for (PieceHash& hash : hashes)
    for (std::uint32_t& word : hash) word = in.u32();
  return hashes;
}

InfoHash provisional_infohash(const Digest& swarm, const MetaInfo& metainfo) {
  return MetaInfo{swarm, metainfo.length, metainfo.piece_length, {}}.infohash();
}

InfoHash TorrentInfo::infohash() const {
  return growth ? provisional_infohash(growth->swarm, metainfo) : metainfo.infohash();
}

Result<TorrentInfo> TorrentInfo::growing(Digest digest, std::uint64_t length, std::uint64_t piece_length,
                                         Growth growth) {
  if (length == 0 || piece_length == 0 || piece_length % PieceSummer::kUnitBytes != 0)
    return fail(Code::kInvalidArgument, "metainfo: cannot hash {} bytes in pieces of {}", length, piece_length);
  TorrentInfo info{{digest, length, piece_length, {}}, std::move(growth)};
  info.metainfo.piece_sums.resize(std::min((length - 1) / piece_length + 1, kPiecesMax));
  KR_CHECK(info.metainfo.check());
  return info;
}

Result<TorrentInfo> TorrentInfo::parse(std::string_view json) {
  auto document = parse_message<TorrentJson>(json);
  if (!document) return fail(Code::kInvalidArgument, "metainfo: {}", document.error().detail);
  TorrentInfo info;
  if (document->growing) {
    KR_TRY(info, parse_growing(*document->growing));
  } else {
    KR_TRY(info.metainfo, MetaInfo::of(std::move(document->info)));
  }
  if (!document->hashes || !document->first) return info;
  const auto bytes = from_base64(*document->hashes);
  const std::uint64_t first = *document->first;
  const std::uint64_t pieces = info.metainfo.piece_count();
  if (!bytes || bytes->size() % sizeof(PieceHash) != 0 || first > pieces ||
      bytes->size() / sizeof(PieceHash) > pieces - first)
    return fail(Code::kInvalidArgument, "metainfo: \"Hashes\" does not fit its {} pieces", pieces);
  info.first = static_cast<std::uint32_t>(first);
  info.hashes = decode_hashes(*bytes);
  return info;
}

std::string TorrentInfo::json() const {
  std::string text =
      !growth ? metainfo.json()
              : fmt::format(R"({{"Growing":{{"PieceLength":{},"Name":"{}","Length":{},"Swarm":"{}","Source":{}}}}})",
                            metainfo.piece_length, metainfo.digest.hex(), metainfo.length, growth->swarm.hex(),
                            json_fields::Json(growth->source).dump());
  if (!hashes.empty())
    text.insert(text.size() - 1, fmt::format(R"(,"First":{},"Hashes":"{}")", first, base64(encode_hashes(hashes))));
  return text;
}

TorrentInfo TorrentInfo::after(std::uint32_t known) const {
  const std::uint32_t from = std::max(std::min(known, hashes_end()), 1U) - 1;
  return {metainfo, growth, from, {hashes.begin() + from, hashes.end()}};
}

Result<> TorrentInfo::extend(TorrentInfo update) {
  // A hash covers all pieces before it, so comparing one is enough.
  const std::uint32_t common = std::min(hashes_end(), update.hashes_end());
  const bool is_same =
      update.metainfo.digest == metainfo.digest && update.metainfo.length == metainfo.length &&
      update.metainfo.piece_length == metainfo.piece_length &&
      (common > update.first ? hashes[common - 1] == update.hashes[common - 1 - update.first] : update.first == 0);
  if (!is_same) return fail(Code::kDigestMismatch, "the source of blob {} now has different content", metainfo.digest);
  hashes.insert(hashes.end(), update.hashes.begin() + (common - update.first), update.hashes.end());
  metainfo = std::move(update.metainfo);
  growth = std::move(update.growth);
  return {};
}

}  // namespace kraken
