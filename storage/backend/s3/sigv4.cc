#include "storage/backend/s3/sigv4.h"

#include <algorithm>
#include <map>

#include "http/url.h"
#include "src/base/hex.h"
#include "src/base/text.h"
#include "src/base/time_text.h"

namespace kraken::backend::sigv4 {
namespace {

constexpr std::string_view kAlgorithm = "AWS4-HMAC-SHA256";

}  // namespace

std::string target_of(std::string_view path, Query query) {
  std::string target = http::strict_escape(path, "/");
  for (auto& [key, value] : query) {
    key = http::strict_escape(key);
    value = http::strict_escape(value);
  }
  std::ranges::sort(query);  // as they are escaped, by name first
  for (char before = '?'; const auto& [key, value] : query) {
    target += fmt::format("{}{}={}", before, key, value);
    before = '&';
  }
  return target;
}

http::Headers sign(const Request& request, const Credentials& credentials, std::string_view region, WallTime now) {
  const std::string time = format_time(now, TimeForm::kCompact);
  const std::string day = time.substr(0, 8);
  http::Headers headers = request.headers;
  headers.set("x-amz-content-sha256", request.payload.hex());
  headers.set("x-amz-date", time);
  if (!credentials.session_token.empty()) headers.set("x-amz-security-token", credentials.session_token);

  std::map<std::string, std::string> sorted{{"host", request.host}};
  for (const http::Header& line : headers.all()) sorted[lower_case(line.name)] = line.value;
  std::string lines;
  std::string names;
  for (const auto& [name, value] : sorted) {
    lines += fmt::format("{}:{}\n", name, value);
    names += (names.empty() ? "" : ";") + name;
  }

  const std::size_t question = request.target.find('?');
  const std::string_view target = request.target;
  const std::string_view query = question == std::string::npos ? std::string_view() : target.substr(question + 1);
  const std::string canonical = fmt::format("{}\n{}\n{}\n{}\n{}\n{}", http::name_of(request.method),
                                            target.substr(0, question), query, lines, names, request.payload.hex());

  const std::string scope = fmt::format("{}/{}/s3/aws4_request", day, region);
  const std::string to_sign = fmt::format("{}\n{}\n{}\n{}", kAlgorithm, time, scope, Digest::of(canonical).hex());
  std::string key = "AWS4" + credentials.secret_access_key;
  for (const std::string_view part :
       {std::string_view(day), region, std::string_view("s3"), std::string_view("aws4_request")})
    key = hmac_sha256(key, part);
  headers.set("Authorization", fmt::format("{} Credential={}/{}, SignedHeaders={}, Signature={}", kAlgorithm,
                                           credentials.access_key_id, scope, names, to_hex(hmac_sha256(key, to_sign))));
  return headers;
}

}  // namespace kraken::backend::sigv4
