// This is the only file that includes Boost.URL, which is slow to compile.

#include "http/url.h"

#include <algorithm>
#include <boost/url/encode.hpp>
#include <boost/url/grammar/hexdig_chars.hpp>
#include <boost/url/parse.hpp>
#include <boost/url/rfc/unreserved_chars.hpp>
#include <boost/url/url_view.hpp>
#include <filesystem>

#include "src/base/number.h"
#include "src/base/text.h"

namespace kraken::http {
namespace {

namespace urls = boost::urls;

/// Boost 1.81 ends a host after anything that looks like an IPv4 address, as in 10.0.0.1.example.com.
constexpr char kHostMark = '_';

/// Drops the fragment, and escapes the printable characters that RFC 3986 forbids but servers send and Go accepts.
/// Puts kHostMark before a host that is not in brackets.
std::string tolerated(std::string_view text) {
  text = text.substr(0, text.find('#'));
  const std::size_t slashes = text.find("//");
  const bool has_authority = slashes != std::string_view::npos && slashes == text.find_first_of("/?");
  const std::size_t path = has_authority ? std::min(text.find_first_of("/?", slashes + 2), text.size()) : 0;
  std::string out(text.substr(0, path));
  if (has_authority && !text.substr(slashes + 2).starts_with('[')) out.insert(slashes + 2, 1, kHostMark);
  for (const char c : text.substr(path)) {
    const bool is_forbidden = static_cast<unsigned char>(c) >= 0x80 || std::string_view(" \"<>[\\]^`{|}").contains(c);
    out += is_forbidden ? path_escape({&c, 1}) : std::string(1, c);
  }
  return out;
}

std::string encoded_text(urls::pct_string_view part) { return {part.data(), part.size()}; }
std::string query_of(const urls::url_view& url) {
  return url.has_query() ? "?" + encoded_text(url.encoded_query()) : "";
}

/// Go leaves these unescaped in a segment of a path.
constexpr auto kSegmentChars = urls::unreserved_chars + urls::grammar::lut_chars("$&+=:@");
constexpr auto kPathChars = kSegmentChars + urls::grammar::lut_chars("/");

urls::encoding_opts space_as_plus() {
  urls::encoding_opts options;
  options.space_as_plus = true;
  return options;
}

bool is_escape_at(std::string_view text, std::size_t at) {
  return at + 2 < text.size() && text[at] == '%' && urls::grammar::hexdig_chars(text[at + 1]) &&
         urls::grammar::hexdig_chars(text[at + 2]);
}

Result<std::string> unescape(std::string_view text, urls::encoding_opts options) {
  if (const auto valid = urls::make_pct_string_view(text); valid.has_value()) return valid->decode(options);
  std::size_t at = text.find('%');
  while (is_escape_at(text, at)) at = text.find('%', at + 1);
  return fail(Code::kInvalidArgument, "invalid URL escape \"{}\"", text.substr(at, 3));
}

}  // namespace

std::string path_escape(std::string_view text) { return urls::encode(text, kSegmentChars); }
std::string segments_escape(std::string_view path) { return urls::encode(path, kPathChars); }
std::string query_escape(std::string_view text) { return urls::encode(text, urls::unreserved_chars, space_as_plus()); }

std::string strict_escape(std::string_view text, const char* except) {
  return urls::encode(text, urls::unreserved_chars + urls::grammar::lut_chars(except));
}

Result<std::string> path_unescape(std::string_view text) { return unescape(text, {}); }
Result<std::string> query_unescape(std::string_view text) { return unescape(text, space_as_plus()); }

Result<std::string> unescape_param(std::string_view raw_segment) {
  if (!raw_segment.contains('%')) return std::string(raw_segment);
  KR_TRY(auto once, path_unescape(raw_segment));
  for (std::size_t at = once.find('%'); at != std::string::npos; at = once.find('%', at + 1))
    if (is_escape_at(once, at)) return path_unescape(once);
  return once;
}

std::vector<std::pair<std::string, std::string>> parse_query(std::string_view query_string) {
  std::vector<std::pair<std::string, std::string>> out;
  for (const std::string_view pair : split(query_string, '&')) {
    if (pair.empty() || pair.contains(';')) continue;
    const auto equals = pair.find('=');
    auto key = query_unescape(pair.substr(0, equals));
    auto value = query_unescape(equals == std::string_view::npos ? std::string_view{} : pair.substr(equals + 1));
    if (key && value) out.emplace_back(*std::move(key), *std::move(value));
  }
  return out;
}

Result<Url> parse_url(std::string_view text) {
  const auto invalid = [text](std::string_view why) {
    const std::string_view shown = text.contains('@') ? "***" : text.substr(0, text.find('?'));
    return fail(Code::kInvalidArgument, "invalid URL \"{}\": {}", shown, why);
  };
  if (!text.contains("://")) return invalid("missing http:// or https://");
  const std::string escaped = tolerated(text);
  const auto url = urls::parse_uri(escaped);
  if (!url) return invalid("malformed host, port or escape sequence");
  const bool is_https = url->scheme_id() == urls::scheme::https;
  if (!is_https && url->scheme_id() != urls::scheme::http) return invalid("the scheme must be http or https");
  if (url->has_userinfo()) return fail(Code::kInvalidArgument, "the URL must not contain a username or password");

  Url out{.scheme = is_https ? "https" : "http",
          .host = encoded_text(url->encoded_host_address()),
          .port = static_cast<std::uint16_t>(is_https ? 443 : 80),
          .target = (url->encoded_path().empty() ? "/" : encoded_text(url->encoded_path())) + query_of(*url)};
  if (out.host.starts_with(kHostMark)) out.host.erase(0, 1);
  if (!out.target.starts_with('/')) return invalid("malformed host or port");
  if (out.host.empty() || out.host.contains('%')) return invalid("missing or malformed host");
  if (url->has_port()) {
    const auto digits = url->port();
    const auto port = parse_number<std::uint16_t>(std::string_view(digits.data(), digits.size()));
    if (!port) return invalid("the port must be a number up to 65535");
    out.port = *port;
  }
  return out;
}

// Not urls::resolve, which normalizes escapes: a signed URL must be sent as it was received.
Result<Url> resolve(const Url& base, std::string_view reference) {
  const std::string escaped = tolerated(reference);
  const auto url = urls::parse_uri_reference(escaped);
  if (!url) return fail(Code::kInvalidArgument, "malformed URL reference");
  if (url->has_scheme()) return parse_url(reference);
  if (url->has_authority()) return parse_url(fmt::format("{}:{}", base.scheme, reference));
  if (escaped.empty()) return base;

  std::filesystem::path path = base.target.substr(0, base.target.find('?'));
  if (!url->encoded_path().empty()) path.replace_filename(encoded_text(url->encoded_path()));
  if (std::ranges::any_of(path, [](const auto& part) { return part == "." || part == ".."; }))
    path = path.lexically_normal();
  return Url{base.scheme, base.host, base.port, path.string() + query_of(*url)};
}

}  // namespace kraken::http
