#include "http/wire.h"

#include <algorithm>
#include <charconv>

namespace kraken::http {

void append_header(std::string& out, std::string_view name, std::string_view value) {
  out += name;
  out += ": ";
  out += value;
  const auto is_control = [](unsigned char c) { return (c < ' ' && c != '\t') || c == 0x7f; };
  std::replace_if(out.end() - std::ssize(value), out.end(), is_control, ' ');
  out += "\r\n";
}

void append_number(std::string& out, std::uint64_t number) {
  char digits[20];
  const auto end = std::to_chars(digits, digits + sizeof digits, number).ptr;
  out.append(digits, end);
}

void append_chunk_head(std::string& out, std::uint64_t bytes) {
  char digits[16];
  const auto end = std::to_chars(digits, digits + sizeof digits, bytes, 16).ptr;
  out.append(digits, end);
  out += "\r\n";
}

}  // namespace kraken::http
