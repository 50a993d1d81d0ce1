#include "config/text.h"

#include <algorithm>
#include <boost/locale/utf.hpp>
#include <iterator>

#include "src/base/text.h"

namespace kraken::config {
namespace {

namespace utf = boost::locale::utf;

std::string from_utf16(std::string_view bytes, bool is_big_endian) {
  std::u16string units;
  for (std::size_t at = 0; at + 1 < bytes.size(); at += 2) {
    const auto high = static_cast<unsigned char>(bytes[is_big_endian ? at : at + 1]);
    const auto low = static_cast<unsigned char>(bytes[is_big_endian ? at + 1 : at]);
    units += static_cast<char16_t>(high << 8 | low);
  }
  std::string out;
  for (auto at = units.cbegin(); at != units.cend();) {
    const auto first = at;
    utf::code_point point = utf::utf_traits<char16_t>::decode(at, units.cend());
    if (!utf::is_valid_codepoint(point)) {
      point = 0xFFFD;  // It replaces only the lone surrogate.
      at = first + 1;
    }
    utf::utf_traits<char>::encode(point, std::back_inserter(out));
  }
  return out;
}

/// Each line with its number until `visit` gives something else than 0, which is returned.
template <class Visit>
int visit_lines(std::string_view text, Visit visit) {
  int number = 0;
  for (const std::string_view line : split(text, '\n'))
    if (const int found = visit(line, ++number); found != 0) return found;
  return 0;
}

/// Text copied from a web page has no-break spaces where it was indented. Within a value they may be meant.
void break_spaces(std::string& text) {
  constexpr std::string_view kNoBreak = "\xC2\xA0";
  for (std::size_t at = text.find(kNoBreak); at != std::string::npos; at = text.find(kNoBreak, at)) {
    const bool between = at == 0 || std::string_view(" \n:-,{[").find(text[at - 1]) != std::string_view::npos;
    if (between) text.replace(at, kNoBreak.size(), " ");
    at += between ? 1 : kNoBreak.size();
  }
}

/// Whether the lines after the first are indented as those of one value. `start` is what precedes it on its line.
bool is_one_value(std::string_view start, std::string_view value) {
  const std::size_t key = start.find_first_not_of(" -");
  const std::size_t dash = start.rfind('-');
  const std::size_t least = key != start.npos ? key + 1 : dash != start.npos ? dash + 1 : start.size();
  return visit_lines(value, [&](std::string_view line, int number) {
           return number > 1 && line.find_first_not_of(' ') < least ? number : 0;
         }) == 0;
}

}  // namespace

std::string plain_text(std::string bytes) {
  const std::string_view start = std::string_view(bytes).substr(0, 4);
  if (start == std::string_view("\xFF\xFE\0\0", 4) || start == std::string_view("\0\0\xFE\xFF", 4))
    return bytes;  // the parser knows UTF-32
  if (start.starts_with("\xEF\xBB\xBF")) {
    bytes.erase(0, 3);
  } else if (start.starts_with("\xFF\xFE") || start.starts_with("\xFE\xFF")) {
    bytes = from_utf16(std::string_view(bytes).substr(2), start[0] == '\xFE');
  } else if (start.size() >= 2 &&
             (start[0] == '\0') != (start[1] == '\0')) {  // ASCII in UTF-16, which a file begins with
    bytes = from_utf16(bytes, start[0] == '\0');
  }
  std::string out;
  out.reserve(bytes.size());
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    const bool ends_with_both = bytes[i] == '\r' && i + 1 < bytes.size() && bytes[i + 1] == '\n';
    if (!ends_with_both) out += bytes[i] == '\r' ? '\n' : bytes[i];
  }
  break_spaces(out);
  return out;
}

bool is_utf8(std::string_view text) {
  for (auto at = text.begin(); at != text.end();)
    if (!utf::is_valid_codepoint(utf::utf_traits<char>::decode(at, text.end()))) return false;
  return true;
}

int tabbed_line(std::string_view text) {
  return visit_lines(text, [](std::string_view line, int number) {
    const std::size_t indent = std::min(line.find_first_not_of(" \t"), line.size());
    return indent < line.size() && line[indent] != '#' && line.substr(0, indent).find('\t') != std::string_view::npos
               ? number
               : 0;
  });
}

Quote quote_at(std::string_view text, std::size_t position, int line) {
  const std::size_t first = position;
  while (position < text.size() && (text[position] == '!' || text[position] == '&')) {
    position = text.find_first_of(" \n", position);
    position = text.find_first_not_of(" \n", position);
  }
  if (position >= text.size() || (text[position] != '"' && text[position] != '\'')) return {};
  const char quote = text[position];
  const auto line_of = [&](std::size_t at) {
    return line + static_cast<int>(std::ranges::count(text.substr(first, at - first), '\n'));
  };
  const auto takes_keys = [&](std::string_view quoted) {
    if (!quoted.contains('\n')) return false;  // Looking back would cost a file of one line its length each time.
    const std::size_t line_start = text.rfind('\n', position) + 1;
    return !is_one_value(text.substr(line_start, position - line_start), quoted);
  };
  for (std::size_t at = position + 1; at < text.size(); ++at) {
    if (quote == '"' && text[at] == '\\') {
      ++at;
    } else if (text[at] == quote) {
      if (quote == '"' || at + 1 >= text.size() || text[at + 1] != quote)
        return {.opens = line_of(position),
                .closes = line_of(at),
                .takes_keys = takes_keys(text.substr(position, at + 1 - position))};
      ++at;  // '' in '...' is one '
    }
  }
  return {.opens = line_of(position), .closes = 0};
}

}  // namespace kraken::config
