#include "src/node/backup/part.h"

#include <fcntl.h>
#include <unistd.h>
#include <zstd.h>

#include "src/node/backup/json_fields.h"

namespace kraken::backup {
namespace {

constexpr std::size_t kFrameBytes = 512 << 10;
constexpr std::size_t kLineBytesMax = 64 << 20;  // a blob lists every repository that has it

Result<> parse_line(std::string_view line, Records& records) {
  const Json json = json_or_null<Json>(line);
  Result<> result = fail(Code::kCorrupt, "invalid record in a backup part");
  records.fields([&]<class R>(const char* kind, std::vector<R>& list) {
    if (const auto found = json.find(kind); found != json.end()) {
      auto record = decode_json<R>(*found);
      result = record ? Result<>() : std::unexpected(record.error().within("invalid record in a backup part"));
      if (record) list.push_back(*std::move(record));
    }
  });
  return result;
}

}  // namespace

Result<> Spool::append(std::string_view bytes) {
  if (!fd_) {
    std::string name = directory_ / "backup-XXXXXX";
    fd_.reset(::mkostemp(name.data(), O_CLOEXEC));
    if (!fd_ || ::unlink(name.c_str()) != 0)
      return fail(Code::kIo, "{}", fail_errno(errno, "create " + name).error().detail);
  }
  // Not kDiskFull, which callers take to mean the backup location.
  if (const auto written = file::write_at(fd(), bytes, size_); !written)
    return fail(Code::kIo, "temporary file in {}: {}", directory_.string(), written.error().detail);
  size_ += bytes.size();
  return {};
}

Result<std::string> Spool::read(std::uint64_t offset, std::size_t bytes_max) const {
  std::string bytes(std::min<std::uint64_t>(bytes_max, size_ - offset), '\0');
  KR_CHECK(file::read_at(fd(), bytes, offset));
  return bytes;
}

Result<Digest> Spool::digest() const {
  Sha256 hash;
  for (std::uint64_t offset = 0; offset < size_; offset += kFrameBytes) {
    KR_TRY(const std::string bytes, read(offset, kFrameBytes));
    hash.update(bytes);
  }
  return hash.finish();
}

Result<> PartWriter::add(const ManifestRecord& record) { return add_line("manifest", json_text(encode_json(record))); }
Result<> PartWriter::add(const TagRecord& record) { return add_line("tag", json_text(encode_json(record))); }
Result<> PartWriter::add(const BlobRecord& record) { return add_line("blob", json_text(encode_json(record))); }
Result<> PartWriter::add(const AliasRecord& record) { return add_line("alias", json_text(encode_json(record))); }
Result<> PartWriter::add(const SettingRecord& record) { return add_line("setting", json_text(encode_json(record))); }

Result<> PartWriter::add_line(std::string_view kind, const std::string& json) {
  lines_ += fmt::format("{{\"{}\":{}}}\n", kind, json);
  return lines_.size() < kFrameBytes ? Result<>() : write_frame();
}

Result<> PartWriter::write_frame() {
  std::string frame(ZSTD_compressBound(lines_.size()), '\0');
  const std::size_t size = ZSTD_compress(frame.data(), frame.size(), lines_.data(), lines_.size(), 1);
  if (ZSTD_isError(size) != 0) return fail(Code::kInternal, "zstd: {}", ZSTD_getErrorName(size));
  lines_.clear();
  return spool_->append({frame.data(), size});
}

Result<Part> PartWriter::finish() {
  if (!lines_.empty()) KR_CHECK(write_frame());
  return spool_;
}

PartReader::PartReader(Parts parts) : parts_(std::move(parts)), context_(ZSTD_createDCtx(), ZSTD_freeDCtx) {}

Result<bool> PartReader::decompress() {
  // zstd consumes a frame's last byte only after it has returned all of the frame's content.
  for (; index_ < parts_.size() && offset_ == parts_[index_]->size(); ++index_, offset_ = 0)
    if (is_inside_frame_) return fail(Code::kCorrupt, "a backup part is truncated");
  if (index_ == parts_.size()) return false;
  KR_TRY(const std::string compressed, parts_[index_]->read(offset_, 32 << 10));
  const std::size_t used = text_.size();
  text_.resize(used + ZSTD_DStreamOutSize());
  ZSTD_inBuffer in{compressed.data(), compressed.size(), 0};
  ZSTD_outBuffer out{text_.data(), text_.size(), used};
  const std::size_t hint = ZSTD_decompressStream(context_.get(), &out, &in);
  if (ZSTD_isError(hint) != 0) return fail(Code::kCorrupt, "a backup part is corrupt: {}", ZSTD_getErrorName(hint));
  is_inside_frame_ = hint != 0;
  offset_ += in.pos;
  text_.resize(out.pos);
  return true;
}

Result<std::optional<Records>> PartReader::next() {
  for (bool has_more = true; has_more && (text_.size() < kFrameBytes || !text_.contains('\n'));) {
    if (text_.size() > kLineBytesMax) return fail(Code::kCorrupt, "a record in a backup part is too long");
    KR_TRY(has_more, decompress());
  }
  if (text_.empty()) return std::nullopt;
  Records records;
  std::size_t begin = 0;
  for (std::size_t end = 0; (end = text_.find('\n', begin)) != std::string::npos; begin = end + 1)
    KR_CHECK(parse_line(std::string_view(text_).substr(begin, end - begin), records));
  if (begin == 0) return fail(Code::kCorrupt, "a backup part is truncated");
  text_.erase(0, begin);
  return records;
}

}  // namespace kraken::backup
