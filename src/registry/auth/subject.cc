#include "src/registry/auth/subject.h"

#include "src/base/number.h"
#include "src/base/text.h"

namespace kraken::access {
namespace {

bool needs_escape(unsigned char c) { return c <= ' ' || c >= 0x7f; }

bool starts_with_escape(std::string_view text) {
  if (text.size() < 3 || text.front() != '%') return false;
  const auto byte = parse_number<unsigned char>(text.substr(1, 2), 16);
  return byte && (needs_escape(*byte) || *byte == '%');
}

}  // namespace

Subject Subject::parse(std::string_view text) {
  Subject subject;
  for (const std::string_view word : split(text, ' '))
    (subject.name.empty() ? subject.name : subject.groups.emplace_back()) = word;
  return subject;
}

std::string Subject::str() const { return groups.empty() ? name : fmt::format("{} {}", name, fmt::join(groups, " ")); }

std::string subject_prefix(const config::Issuer& issuer) { return fmt::format("user:{}/", issuer.issuer); }

std::string escape_name(std::string_view name) {
  std::string out;
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    out += needs_escape(byte) ? fmt::format("%{:02X}", byte) : std::string(1, c);
  }
  return out;
}

std::string escape_claim(std::string_view name) {
  std::string out;
  for (; !name.empty(); name.remove_prefix(1)) out += starts_with_escape(name) ? "%25" : name.substr(0, 1);
  return escape_name(out);
}

}  // namespace kraken::access
