#include "storage/backend/redis/resp.h"

#include <algorithm>
#include <utility>

#include "src/base/number.h"

namespace kraken::backend::resp {
namespace {

constexpr std::size_t kLineBytesMax = 64 << 10;
constexpr std::uint64_t kItemsMax = 1'000'000;
constexpr std::size_t kDepthMax = 8;

void append(std::string& out, std::span<const std::string> words) {
  for (const std::string& word : words) out += fmt::format("${}\r\n{}\r\n", word.size(), word);
}

}  // namespace

std::string command(std::span<const std::string> words) {
  std::string out = fmt::format("*{}\r\n", words.size());
  append(out, words);
  return out;
}

std::string command_before(std::span<const std::string> words, std::uint64_t last_bytes) {
  std::string out = fmt::format("*{}\r\n", words.size() + 1);
  append(out, words);
  out += fmt::format("${}\r\n", last_bytes);
  return out;
}

Result<std::size_t> Parser::put(std::string_view bytes) {
  std::size_t used = 0;
  while (!is_done_ && used < bytes.size()) {
    const std::string_view rest = bytes.substr(used);
    if (text_missing_ > 0) {
      const std::string_view piece = rest.substr(0, text_missing_);
      text_ += piece;
      text_missing_ -= piece.size();
      used += piece.size();
      if (text_missing_ == 0) KR_CHECK(end_string());
      continue;
    }
    const std::size_t end = rest.find('\n');
    const std::string_view piece = rest.substr(0, end == std::string_view::npos ? end : end + 1);
    if (line_.size() + piece.size() > kLineBytesMax) return fail(Code::kProtocol, "a line of the reply is too long");
    line_ += piece;
    used += piece.size();
    if (end != std::string_view::npos) KR_CHECK(take_line());
  }
  return used;
}

Result<> Parser::take_line() {
  const std::string line = std::exchange(line_, {});
  if (line.size() < 3 || !line.ends_with(kLineEnd)) return fail(Code::kProtocol, "the reply is not RESP");
  const char type = line.front();
  std::string text = line.substr(1, line.size() - 3);
  if (type == '+' || type == '-') {
    add({.kind = type == '+' ? Reply::Kind::kText : Reply::Kind::kError, .text = std::move(text)});
    return {};
  }
  const auto number = parse_number<std::int64_t>(text);
  if (!number || (type != ':' && type != '$' && type != '*')) return fail(Code::kProtocol, "the reply is not RESP");
  if (type == '$') return begin_string(*number);
  if (type == '*') return begin_list(*number);
  add({.kind = Reply::Kind::kNumber, .number = *number});
  return {};
}

Result<> Parser::begin_string(std::int64_t bytes) {
  if (bytes == -1) {
    add({});
    return {};
  }
  if (bytes < 0 || static_cast<std::uint64_t>(bytes) > kStringBytesMax - text_bytes_)
    return fail(Code::kProtocol, "the reply has an invalid string length of {} bytes", bytes);
  text_bytes_ += static_cast<std::uint64_t>(bytes);
  text_missing_ = static_cast<std::uint64_t>(bytes) + kLineEnd.size();
  return {};
}

Result<> Parser::end_string() {
  std::string text = std::exchange(text_, {});
  if (!text.ends_with(kLineEnd))
    return fail(Code::kProtocol, "a string in the reply is longer than its declared length");
  text.resize(text.size() - kLineEnd.size());
  add({.kind = Reply::Kind::kText, .text = std::move(text)});
  return {};
}

Result<> Parser::begin_list(std::int64_t items) {
  if (items == -1) {
    add({});
    return {};
  }
  if (items < 0 || static_cast<std::uint64_t>(items) > kItemsMax - items_)
    return fail(Code::kProtocol, "the reply has an invalid array length of {} items", items);
  if (open_.size() == kDepthMax)
    return fail(Code::kProtocol, "the reply has arrays nested more than {} levels deep", kDepthMax);
  items_ += static_cast<std::uint64_t>(items);
  if (items == 0) {
    add({.kind = Reply::Kind::kList});
  } else {
    open_.push_back({.list = {.kind = Reply::Kind::kList}, .missing = static_cast<std::uint64_t>(items)});
  }
  return {};
}

void Parser::add(Reply value) {
  while (!open_.empty()) {
    OpenList& innermost = open_.back();
    innermost.list.items.push_back(std::move(value));
    if (--innermost.missing > 0) return;
    value = std::move(innermost.list);
    open_.pop_back();
  }
  reply_ = std::move(value);
  is_done_ = true;
}

}  // namespace kraken::backend::resp
