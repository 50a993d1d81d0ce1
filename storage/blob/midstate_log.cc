#include "storage/blob/midstate_log.h"

#include <fcntl.h>
#include <unistd.h>

#include "src/base/codec.h"

namespace kraken::blob {
namespace {

constexpr std::size_t kRecordBytes = sizeof(Sha256State) + sizeof(std::uint32_t);
constexpr std::size_t kBufferedRecords = MidstateLog::kBlobBytesMin / Midstates::kLaneBytes;

std::string record_of(std::uint64_t index, const Sha256State& state) {
  const std::string words = encode_hashes({&state, 1});
  return Writer().raw(words).u32(crc32(Writer().u64(index).raw(words).take())).take();
}

std::optional<Sha256State> state_in(std::uint64_t index, std::string_view record) {
  const Sha256State state = decode_hashes(record).front();
  return record == record_of(index, state) ? std::optional(state) : std::nullopt;
}

}  // namespace

MidstateLog::~MidstateLog() {
  if (fd_ && !temporary_.empty()) ::unlink(temporary_.c_str());
}

void MidstateLog::append(const Sha256State& state) {
  const std::scoped_lock lock(mutex_);
  buffer_ += record_of((written_ + buffer_.size()) / kRecordBytes, state);
  if (buffer_.size() == kBufferedRecords * kRecordBytes) flush();
}

void MidstateLog::put(std::uint64_t offset, std::span<const Sha256State> states) {
  const std::uint64_t first = offset / Midstates::kLaneBytes;
  std::string records;
  for (std::size_t i = 0; i < states.size(); ++i) records += record_of(first + i, states[i]);
  const std::scoped_lock lock(mutex_);
  write(records, first * kRecordBytes);
}

Result<Sha256State> MidstateLog::continue_at(std::uint64_t offset) {
  KR_TRY(const Sha256State state, state_at(offset));
  const std::scoped_lock lock(mutex_);
  written_ = offset / Midstates::kLaneBytes * kRecordBytes;
  return state;
}

void MidstateLog::write(std::string_view records, std::uint64_t at) {
  if (!fd_) fd_ = file::open(temporary_, O_RDWR | O_CREAT | O_TRUNC).value_or(UniqueFd());
  [[maybe_unused]] const auto stored = file::write_at(fd_.get(), records, at);
}

void MidstateLog::flush() {
  write(buffer_, written_);
  written_ += buffer_.size();
  buffer_.clear();
}

void MidstateLog::keep_as(const std::filesystem::path& path) {
  const std::scoped_lock lock(mutex_);
  if (!fd_) return;
  flush();
  if (::rename(temporary_.c_str(), path.c_str()) == 0) temporary_.clear();
}

Result<std::string> MidstateLog::read(std::uint64_t first_record, std::size_t count) const {
  std::string records(count * kRecordBytes, '\0');
  const std::uint64_t at = first_record * kRecordBytes;
  const std::scoped_lock lock(mutex_);
  if (fd_) KR_CHECK(file::read_at(fd_.get(), records, at));
  const std::uint64_t from = std::max(at, written_);
  if (from < at + records.size() && from - written_ < buffer_.size())
    buffer_.copy(&records[from - at], at + records.size() - from, from - written_);
  return records;
}

Result<Sha256State> MidstateLog::state_at(std::uint64_t offset) const {
  if (offset == 0) return BlobHasher(nullptr).state();
  const std::uint64_t index = offset / Midstates::kLaneBytes - 1;
  KR_TRY(const std::string record, read(index, 1));
  const auto state = state_in(index, record);
  if (offset % Midstates::kLaneBytes != 0 || !state)
    return fail(Code::kCorrupt, "no valid midstate for offset {}", offset);
  return *state;
}

Result<std::vector<PieceHash>> MidstateLog::hashes(const MetaInfo& metainfo, std::uint32_t first,
                                                   std::uint32_t end) const {
  std::vector<PieceHash> found;
  for (std::uint32_t next = first + 1; next <= end; ++next) {
    KR_TRY(found.emplace_back(),
           next == metainfo.piece_count() ? last_piece_hash(metainfo.digest) : state_at(metainfo.piece_offset(next)));
  }
  return found;
}

void MidstateLog::load(Midstates& into, std::uint64_t offset, std::uint64_t length) const {
  for (std::uint64_t span = offset / Midstates::kSpanBytes; span < (offset + length) / Midstates::kSpanBytes; ++span) {
    Sha256Lanes lanes{BlobHasher(nullptr).state()};
    const std::size_t known = span == 0 ? 1 : 0;  // the initial state has no record
    const std::uint64_t first = span * lanes.size() + known - 1;
    const auto records = read(first, lanes.size() - known);
    if (!records) return;
    for (std::size_t lane = known; lane < lanes.size(); ++lane) {
      const std::size_t i = lane - known;
      const auto state = state_in(first + i, std::string_view(*records).substr(i * kRecordBytes, kRecordBytes));
      if (!state) return;
      lanes[lane] = *state;
    }
    into.set(span, lanes);
  }
}

Result<> hash_file(BlobHasher& hasher, int fd, std::uint64_t end) {
  thread_local std::vector<char> buffer(Midstates::kSpanBytes);
  while (hasher.bytes() < end) {
    const std::size_t want =
        std::min<std::uint64_t>(end - hasher.bytes(), buffer.size() - hasher.bytes() % buffer.size());
    KR_TRY(const std::size_t got, file::read_at(fd, std::span(buffer).first(want), hasher.bytes()));
    if (got == 0) return fail(Code::kCorrupt, "the file is truncated by {} bytes", end - hasher.bytes());
    hasher.update({buffer.data(), got});
  }
  return {};
}

}  // namespace kraken::blob
