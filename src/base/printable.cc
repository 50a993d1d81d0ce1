#include "src/base/printable.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/locale/utf.hpp>

namespace kraken {
namespace {

/// The length of the printable character that starts `text`, or 0.
std::size_t printable_prefix(std::string_view text) {
  namespace utf = boost::locale::utf;
  auto end = text.begin();
  const utf::code_point point = utf::utf_traits<char>::decode(end, text.end());
  const bool is_control = point < ' ' || (point >= 0x7f && point < 0xa0);
  return utf::is_valid_codepoint(point) && !is_control ? static_cast<std::size_t>(end - text.begin()) : 0;
}

}  // namespace

std::string printable(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const std::size_t length = printable_prefix(text);
    if (length == 0) out += fmt::format("\\x{:02x}", static_cast<unsigned char>(text.front()));
    out += text.substr(0, length);
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return out;
}

}  // namespace kraken
