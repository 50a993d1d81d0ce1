#include "src/registry/auth/htpasswd.h"

#include <crypt.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <memory>

#include "src/base/file.h"
#include "src/base/secret.h"
#include "src/base/text.h"

namespace kraken::access {
namespace {

constexpr std::size_t kFileBytesMax = 16 << 20;
constexpr std::size_t kUsersMax = 100'000;
constexpr std::size_t kUserBytesMax = 128;
constexpr std::size_t kHashBytes = 60;  // "$2y$10$", a salt of 22 letters and a sum of 31
constexpr int kCostMost = 14;           // a second
constexpr int kCostLeast = 4;
constexpr int kCostUsual = 10;  // 60 ms
constexpr std::size_t kPasswordBytesMax = 72;

/// What is wrong with a hash; "": nothing.
std::string wrong_hash(std::string_view hash) {
  const bool is_bcrypt =
      hash.size() == kHashBytes && (hash.starts_with("$2y$") || hash.starts_with("$2b$") || hash.starts_with("$2a$")) &&
      std::isdigit(static_cast<unsigned char>(hash[4])) != 0 &&
      std::isdigit(static_cast<unsigned char>(hash[5])) != 0 && hash[6] == '$' &&
      std::ranges::all_of(hash.substr(7), [](unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '/'; });
  if (!is_bcrypt) return "has no bcrypt hash; create one with `htpasswd -B`";
  const int cost = (hash[4] - '0') * 10 + (hash[5] - '0');
  if (cost < kCostLeast || cost > kCostMost)
    return fmt::format("has a bcrypt cost of {}; expected {} to {} (10 is typical)", cost, kCostLeast, kCostMost);
  return {};
}

/// Names stand in rules, headers and logs, where blanks at an end get lost.
std::string wrong_user(std::string_view user) {
  if (user.empty() || user.size() > kUserBytesMax)
    return fmt::format("must have a name of 1 to {} characters", kUserBytesMax);
  if (std::ranges::any_of(user, [](unsigned char c) { return c <= ' ' || c >= 0x7F; }))
    return "has whitespace or non-ASCII characters in the name";
  if (user.find(':') != std::string_view::npos) return "has a colon in the name";
  return {};
}

}  // namespace

Result<Htpasswd> Htpasswd::parse(std::string_view text, const std::string& file) {
  Htpasswd out;
  std::size_t number = 0;
  for (const std::string_view untrimmed : split(without_byte_order_mark(text), '\n')) {
    ++number;
    const std::string_view line = trim(untrimmed, " \t\r");
    if (line.empty() || line.starts_with('#')) continue;
    const auto colon = line.find(':');
    if (colon == std::string_view::npos)
      return fail(Code::kInvalidArgument, "{}:{} is not in the format USER:HASH", file, number);
    if (const auto added = out.add(line.substr(0, colon), line.substr(colon + 1)); !added)
      return fail(Code::kInvalidArgument, "{}:{} {}", file, number, added.error().detail);
    if (out.hashes_.size() > kUsersMax)
      return fail(Code::kInvalidArgument, "{} has more than {} users", file, kUsersMax);
  }
  return out;
}

Result<> Htpasswd::add(std::string_view user, std::string_view hash) {
  std::string wrong = wrong_user(user);
  if (wrong.empty()) wrong = wrong_hash(hash);
  if (wrong.empty() && !hashes_.emplace(user, hash).second) wrong = "has a duplicate username";
  if (!wrong.empty()) return fail(Code::kInvalidArgument, "{}", wrong);
  return {};
}

Result<> Htpasswd::check_user(std::string_view name) {
  if (const std::string wrong = wrong_user(name); !wrong.empty())
    return fail(Code::kInvalidArgument, "the user {}", wrong);
  return {};
}

Htpasswd Htpasswd::with(const Htpasswd& others) const {
  Htpasswd out = *this;
  out.hashes_.insert(others.hashes_.begin(), others.hashes_.end());
  return out;
}

std::vector<std::string> Htpasswd::names() const {
  std::vector<std::string> out;
  for (const auto& [name, hash] : hashes_) out.push_back(name);
  return out;
}

Result<Htpasswd> Htpasswd::read(const std::string& file) {
  KR_TRY(const std::string text, file::read_all(file, kFileBytesMax));
  return parse(text, file);
}

std::string Htpasswd::hash_of(std::string_view user) const {
  const auto found = hashes_.find(user);
  return found == hashes_.end() ? std::string() : found->second;
}

Result<std::string> line_of(const std::string& user, const std::string& password) {
  KR_CHECK(Htpasswd::check_user(user));
  if (password.empty() || password.size() > kPasswordBytesMax || password.find('\0') != std::string::npos)
    return fail(Code::kInvalidArgument, "password must be 1 to {} bytes long, without NUL bytes; got {} bytes",
                kPasswordBytesMax, password.size());
  std::array<char, CRYPT_GENSALT_OUTPUT_SIZE> setting{};
  const auto data = std::make_unique<crypt_data>();
  if (::crypt_gensalt_rn("$2y$", kCostUsual, nullptr, 0, setting.data(), static_cast<int>(setting.size())) == nullptr)
    return fail_errno(errno, "cannot generate a password salt");
  const char* const hash = ::crypt_rn(password.c_str(), setting.data(), data.get(), sizeof *data);
  if (hash == nullptr) return fail_errno(errno, "cannot hash the password");
  return user + ":" + hash;
}

bool is_password_of(const std::string& hash, const std::string& password) {
  // For C it would end there, and be another.
  if (password.find('\0') != std::string::npos) return false;
  const auto data = std::make_unique<crypt_data>();  // 32 KB: no matter for a stack
  const char* const found = ::crypt_rn(password.c_str(), hash.c_str(), data.get(), sizeof *data);
  return found != nullptr && hash == found;
}

}  // namespace kraken::access
