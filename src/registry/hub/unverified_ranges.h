#pragma once
// The record of the headers and footers that an agent sent before their file was verified. It keeps such a range from
// becoming part of a whole file if it was wrong.
//
// Only the two ends of a file go out unverified, and only until its first verified byte does. So a client that builds
// on them has to ask for the next byte inwards, and that request is refused if they were wrong.
// A client that has just read the range again may continue. HTTP cannot tell it from others with the same `client`.
// Threads: any loop.

#include <filesystem>
#include <map>
#include <mutex>

#include "http/headers.h"
#include "http/range.h"
#include "src/base/clock.h"
#include "src/core/artifact/files.h"
#include "src/net/file_pool.h"

namespace kraken::hub {

inline constexpr std::uint64_t kHeaderBytesMax = 8 << 20;

/// Never for a file so small that fetching all of it costs little more.
bool is_header_or_footer(http::Range range, std::uint64_t file_bytes);

class UnverifiedRanges {
 public:
  /// The SHA-256 of a range of the verified file.
  using Hash = std::function<net::Task<Digest>(http::Range)>;

  /// A hash of the address and User-Agent.
  using Client = std::string;
  static Client client_of(const http::RequestHead& head);

  /// `pool` outlives it.
  UnverifiedRanges(std::filesystem::path directory, net::FilePool& pool)
      : directory_(std::move(directory)), pool_(pool) {}

  /// The bytes may be sent if this succeeds. REQUIRES: is_header_or_footer.
  net::Task<> add(Client client, Digest file, std::uint64_t offset, std::string_view bytes);
  /// Precedes every verified response. kConflict: it could complete a wrong range.
  net::Task<> admit(Client client, artifact::File file, http::Range range, Hash hash);

 private:
  struct Sent {
    std::uint64_t offset = 0;
    std::uint64_t end = 0;
    Digest hash = {};
    std::map<Client, std::int64_t> rereads = {};  // each permits one continuation, until that Unix second

    bool is_within(http::Range range) const { return range.offset <= offset && end <= range.offset + range.length; }
    void note_reread(const Client& client, http::Range range);
    bool take_reread(const Client& client);
    bool operator==(const Sent&) const = default;
  };
  struct Record {
    bool is_closed = false;  // verified bytes have been sent
    std::vector<Sent> ranges;

    static Record parse(const std::string& text);
    std::string text() const;
    bool operator==(const Record&) const = default;
  };

  /// The earlier ranges that `range` would continue.
  static std::vector<Sent> continued_by(const Client& client, http::Range range, Record& record,
                                        std::uint64_t file_bytes);
  // These block.
  Result<> update(const Digest& file, const std::function<Result<>(Record&)>& change);
  void remove_expired();

  const std::filesystem::path directory_;
  net::FilePool& pool_;
  std::mutex mutex_;  // of the files and all below
  MonotonicTime next_sweep_{};
  bool has_gap_ = false;  // a record could not be closed
};

}  // namespace kraken::hub
