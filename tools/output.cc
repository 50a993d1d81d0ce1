#include "tools/output.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>

#include "src/base/printable.h"

namespace kraken::tools {
namespace {

/// Returns 0, or errno.
int write_whole(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(fd, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return errno;
    if (written > 0) bytes.remove_prefix(static_cast<std::size_t>(written));
  }
  return 0;
}

/// The stream's lock guards it. Never destroyed, because streams are flushed after static objects are destroyed.
struct EscapedStream {
  int fd;
  std::string pending = {};
};

ssize_t write_escaped(void* cookie, const char* bytes, std::size_t size) {
  EscapedStream& stream = *static_cast<EscapedStream*>(cookie);
  const int error = write_whole(stream.fd, take_printable(stream.pending.append(bytes, size)));
  if (error == 0) return static_cast<ssize_t>(size);
  errno = error;
  return 0;
}

void replace_stream(std::FILE*& stream, EscapedStream* state) {
  const cookie_io_functions_t functions{.read = nullptr, .write = write_escaped, .seek = nullptr, .close = nullptr};
  if (std::FILE* const escaped = ::fopencookie(state, "w", functions)) stream = escaped;
}

/// The length of the UTF-8 sequence that has begun at the end of `text`, or 0.
std::size_t unfinished_bytes(std::string_view text) {
  for (std::size_t count = 1; count <= std::min<std::size_t>(text.size(), 3); ++count) {
    const auto ones = static_cast<std::size_t>(std::countl_one(static_cast<unsigned char>(text[text.size() - count])));
    if (ones != 1) return ones > count ? count : 0;
  }
  return 0;
}

}  // namespace

void escape_output() {
  static std::array<char, 1 << 20> buffer;
  static auto* const output = new EscapedStream{STDOUT_FILENO};
  static auto* const errors = new EscapedStream{STDERR_FILENO};
  replace_stream(stdout, output);
  replace_stream(stderr, errors);
  std::setvbuf(stdout, buffer.data(), ::isatty(STDOUT_FILENO) != 0 ? _IOLBF : _IOFBF, buffer.size());
  std::setvbuf(stderr, nullptr, _IONBF, 0);
}

std::string take_printable(std::string& pending) {
  const std::string_view text(pending.data(), pending.size() - unfinished_bytes(pending));
  const auto at = [&](std::size_t i) { return i < text.size() ? unsigned{static_cast<unsigned char>(text[i])} : 0U; };
  std::string out;
  std::size_t start = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool stays = at(i) == '\n' || at(i) == '\t';
    const bool is_c1 = at(i) == 0xc2 && at(i + 1) >= 0x80 && at(i + 1) < 0xa0;
    if (!stays && !is_c1 && at(i) != 0x7f) continue;
    out += printable(text.substr(start, i - start));
    if (is_c1) ++i;
    out += stays ? std::string(1, text[i]) : fmt::format(R"(\u{:04x})", at(i));
    start = i + 1;
  }
  out += printable(text.substr(start));
  pending.erase(0, text.size());
  return out;
}

void control_terminal(std::FILE* stream, std::string_view sequence) {
  std::fflush(stream);
  write_whole(stream == stdout ? STDOUT_FILENO : STDERR_FILENO, sequence);
}

}  // namespace kraken::tools
