#pragma once
// RESP2, the protocol of Redis, without a socket: commands as bytes, and replies from bytes as they come.
// Threads: plain values.

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/error.h"

namespace kraken::backend::resp {

/// The longest string that Redis keeps. It closes the connection of whoever sends a longer one.
inline constexpr std::uint64_t kStringBytesMax = 512 << 20;
inline constexpr std::string_view kLineEnd = "\r\n";

struct Reply {
  enum class Kind : std::uint8_t { kNothing, kText, kNumber, kList, kError };
  Kind kind = Kind::kNothing;
  std::string text = {};  // of kText; of kError what the server says, which begins with a word in capitals
  std::int64_t number = 0;
  std::vector<Reply> items = {};
};

std::string command(std::span<const std::string> words);
/// A command with one more word, of `last_bytes`: whoever sends this sends those and kLineEnd behind it.
std::string command_before(std::span<const std::string> words, std::uint64_t last_bytes);

/// Takes one reply, in pieces of any size. All its strings together have at most kStringBytesMax, all its lists a
/// million items, and lists stand in each other at most 8 deep. What the server announces is never reserved before it
/// comes.
class Parser {
 public:
  /// How many of the bytes belong to the reply: all, unless it ended before. kProtocol; then the parser is of no more
  /// use.
  Result<std::size_t> put(std::string_view bytes);
  bool is_done() const { return is_done_; }
  /// REQUIRES: is_done().
  Reply take() { return std::move(reply_); }

 private:
  struct OpenList {
    Reply list;
    std::uint64_t missing = 0;
  };

  Result<> take_line();
  Result<> begin_string(std::int64_t bytes);
  Result<> begin_list(std::int64_t items);
  Result<> end_string();
  void add(Reply value);

  std::string line_;
  std::string text_;
  std::uint64_t text_missing_ = 0;  // with the line end behind it; 0: no string is being read
  std::uint64_t text_bytes_ = 0;    // announced in all
  std::uint64_t items_ = 0;         // announced in all
  std::vector<OpenList> open_;      // the innermost is last
  Reply reply_;
  bool is_done_ = false;
};

}  // namespace kraken::backend::resp
