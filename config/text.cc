#include "config/text.h"

#include <algorithm>
#include <cstdint>

namespace kraken::config {
namespace {

void append_utf8(std::string& out, std::uint32_t point) {
  if (point < 0x80) {
    out += static_cast<char>(point);
  } else if (point < 0x800) {
    out += static_cast<char>(0xC0 | (point >> 6));
    out += static_cast<char>(0x80 | (point & 0x3F));
  } else if (point < 0x10000) {
    out += static_cast<char>(0xE0 | (point >> 12));
    out += static_cast<char>(0x80 | ((point >> 6) & 0x3F));
    out += static_cast<char>(0x80 | (point & 0x3F));
  } else {
    out += static_cast<char>(0xF0 | (point >> 18));
    out += static_cast<char>(0x80 | ((point >> 12) & 0x3F));
    out += static_cast<char>(0x80 | ((point >> 6) & 0x3F));
    out += static_cast<char>(0x80 | (point & 0x3F));
  }
}

std::string from_utf16(std::string_view bytes, bool big) {
  constexpr std::uint32_t kUnknown = 0xFFFD;
  const auto unit = [&](std::size_t at) -> std::uint32_t {
    const auto one = static_cast<unsigned char>(bytes[at]);
    const auto two = static_cast<unsigned char>(bytes[at + 1]);
    return big ? one * 256U + two : two * 256U + one;
  };
  std::string out;
  for (std::size_t at = 0; at + 1 < bytes.size(); at += 2) {
    std::uint32_t point = unit(at);
    if (point >= 0xD800 && point < 0xE000) {
      const std::uint32_t low = point < 0xDC00 && at + 3 < bytes.size() ? unit(at + 2) : 0;
      const bool pair = low >= 0xDC00 && low < 0xE000;
      point = pair ? 0x10000 + ((point - 0xD800) << 10) + (low - 0xDC00) : kUnknown;
      if (pair) at += 2;
    }
    append_utf8(out, point);
  }
  return out;
}

/// Each line with its number until `visit` gives something else than 0, which is returned.
template <class Visit>
int visit_lines(std::string_view text, Visit visit) {
  for (int number = 1; !text.empty(); ++number) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    if (const int found = visit(text.substr(0, end), number); found != 0) return found;
    text.remove_prefix(std::min(end + 1, text.size()));
  }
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
  while (!text.empty()) {
    const auto first = static_cast<unsigned char>(text.front());
    const std::size_t length = first < 0x80                    ? 1
                               : first >= 0xC2 && first < 0xE0 ? 2
                               : first >= 0xE0 && first < 0xF0 ? 3
                               : first >= 0xF0 && first < 0xF5 ? 4
                                                               : 0;
    if (length == 0 || length > text.size()) return false;
    const auto follows = [](char c) { return (static_cast<unsigned char>(c) & 0xC0) == 0x80; };
    if (!std::ranges::all_of(text.substr(1, length - 1), follows)) return false;
    text.remove_prefix(length);
  }
  return true;
}

std::string lower_case(std::string_view text) {
  std::string out(text);
  for (char& c : out)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return out;
}

int tabbed_line(std::string_view text) {
  return visit_lines(text, [](std::string_view line, int number) {
    const std::size_t indent = std::min(line.find_first_not_of(" \t"), line.size());
    return indent < line.size() && line[indent] != '#' && line.substr(0, indent).find('\t') != std::string_view::npos
               ? number
               : 0;
  });
}

Quote quote_at(std::string_view text, std::size_t position) {
  while (position < text.size() && (text[position] == '!' || text[position] == '&')) {
    position = text.find_first_of(" \n", position);
    position = text.find_first_not_of(" \n", position);
  }
  if (position >= text.size() || (text[position] != '"' && text[position] != '\'')) return {};
  const char quote = text[position];
  const auto line_of = [&](std::size_t at) {
    return 1 + static_cast<int>(std::ranges::count(text.substr(0, at), '\n'));
  };
  const std::size_t line_start = text.rfind('\n', position) + 1;
  const std::string_view start = text.substr(line_start, position - line_start);
  for (std::size_t at = position + 1; at < text.size(); ++at) {
    if (quote == '"' && text[at] == '\\') {
      ++at;
    } else if (text[at] == quote) {
      if (quote == '"' || at + 1 >= text.size() || text[at + 1] != quote)
        return {.opens = line_of(position),
                .closes = line_of(at),
                .takes_keys = !is_one_value(start, text.substr(position, at + 1 - position))};
      ++at;  // '' in '...' is one '
    }
  }
  return {.opens = line_of(position), .closes = 0};
}

}  // namespace kraken::config
