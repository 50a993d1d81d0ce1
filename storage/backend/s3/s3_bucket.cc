#include "storage/backend/s3/s3_bucket.h"

#include <algorithm>
#include <boost/asio/ip/address.hpp>

#include "http/url.h"

namespace kraken::backend {
namespace {

constexpr std::string_view kDefaultRegion = "us-east-1";
constexpr std::size_t kNameMax = 255;  // of buckets from before AWS allowed no more than 63
constexpr std::size_t kRegionMax = 63;

bool is_alphanumeric(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9'); }

bool is_bucket_name(std::string_view text) {
  return !text.empty() && text.size() <= kNameMax && is_alphanumeric(text.front()) &&
         std::ranges::all_of(text, [](char c) { return is_alphanumeric(c) || c == '-' || c == '.' || c == '_'; });
}

/// No name can be put in front of it.
bool is_bare_host(const std::string& host) {
  boost::system::error_code ec;
  boost::asio::ip::make_address(host, ec);
  return !ec || host == "localhost";
}

}  // namespace

bool is_region(std::string_view text) {
  return !text.empty() && text.size() <= kRegionMax &&
         std::ranges::all_of(text, [](char c) { return is_alphanumeric(c) || c == '-'; });
}

Result<S3Bucket> S3Bucket::of(const config::S3Backend& settings) {
  S3Bucket bucket;
  bucket.name = settings.bucket;
  if (!is_bucket_name(bucket.name)) return fail(Code::kInvalidArgument, "invalid bucket name \"{}\"", bucket.name);
  bucket.tls = !settings.disable_ssl;
  bucket.port = bucket.tls ? 443 : 80;
  if (!settings.endpoint.empty()) {
    const std::string scheme = bucket.tls ? "https" : "http";
    const bool has_scheme = settings.endpoint.contains("://");
    KR_TRY(const http::Url url, http::parse_url(has_scheme ? settings.endpoint : scheme + "://" + settings.endpoint));
    if (url.scheme != scheme)
      return fail(Code::kInvalidArgument, "`endpoint` starts with {}://, but `disable_ssl` is {}; change one of them",
                  url.scheme, settings.disable_ssl);
    if (url.target != "/")
      return fail(Code::kInvalidArgument, "`endpoint` must be a host with an optional port and no path");
    bucket.endpoint = url.host;
    bucket.port = url.port;
  }
  bucket.region = settings.region;
  if (bucket.region.empty() && bucket.endpoint.empty())
    return fail(Code::kInvalidArgument, "missing S3 region; set `region` for AWS, or `endpoint` for another service");
  if (bucket.region.empty()) bucket.region = kDefaultRegion;  // what look-alikes expect
  if (!is_region(bucket.region)) return fail(Code::kInvalidArgument, "invalid region \"{}\"", bucket.region);
  // A certificate for *.host is none for a.b.host.
  const bool has_dots_under_tls = bucket.tls && bucket.name.contains('.');
  bucket.in_path = settings.force_path_style || has_dots_under_tls || is_bare_host(bucket.endpoint);
  return bucket;
}

std::string S3Bucket::host(std::string_view of_region) const {
  std::string host = endpoint;
  if (host.empty()) host = fmt::format("s3.{}.amazonaws.com{}", of_region, of_region.starts_with("cn-") ? ".cn" : "");
  return in_path ? host : name + "." + host;
}

std::string S3Bucket::path(std::string_view key) const {
  std::string path = "/";
  if (in_path) path += name;
  if (in_path && !key.empty()) path += '/';
  return path += key;
}

}  // namespace kraken::backend
