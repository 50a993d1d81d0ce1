#include "src/base/secret.h"

#include <algorithm>
#include <cstdint>

#include "src/base/file.h"

namespace kraken {

std::string_view without_byte_order_mark(std::string_view text) {
  constexpr std::string_view kMark = "\xEF\xBB\xBF";
  return text.starts_with(kMark) ? text.substr(kMark.size()) : text;
}

Result<std::string> secret_of(std::string_view text) {
  const auto is_blank = [](std::string_view part) { return part.find_first_not_of(" \t\r\n") == part.npos; };
  text = without_byte_order_mark(text);
  if (text.contains('\0')) return fail(Code::kInvalidArgument, "the secret is UTF-16 or binary; write it as UTF-8");
  if (is_blank(text)) return fail(Code::kInvalidArgument, "the secret is empty");
  const std::size_t end = std::min(text.find_first_of("\r\n"), text.size());
  if (!is_blank(text.substr(end)))
    return fail(Code::kInvalidArgument, "there is text after the first line; write only the secret, on one line");
  return std::string(text.substr(0, end));
}

Result<std::string> read_secret(const std::filesystem::path& path) {
  constexpr std::uint64_t kBytesMax = 64 << 10;
  KR_TRY(const std::string text, file::read_all(path, kBytesMax));
  auto secret = secret_of(text);
  if (!secret) return std::unexpected(std::move(secret).error().within(path.string()));
  return secret;
}

}  // namespace kraken
