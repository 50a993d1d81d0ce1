#include "config/backends/s3.h"

#include <fmt/format.h>

namespace kraken::config {

BackendCheck check(S3Backend& s3, const std::string&) {
  // "/root" and "root" are one place.
  const std::string_view root = std::string_view(s3.root_directory).substr(s3.root_directory.starts_with('/') ? 1 : 0);
  BackendCheck out{.name = fmt::format("s3:{}/{}/{}", s3.endpoint.empty() ? "aws" : s3.endpoint, s3.bucket, root),
                   .wrong = {}};
  if (s3.bucket.empty()) out.wrong.emplace_back("of type s3 requires `bucket`");
  out.web_address("endpoint", s3.endpoint);
  out.choice("s3", "credentials", s3.credentials,
             {"static", "environment", "profile", "container", "web_identity", "instance"});
  const bool has_keys = !s3.aws_access_key_id.empty() || !s3.aws_secret_access_key.text.empty();
  if (has_keys && !s3.credentials.empty() && s3.credentials != "static")
    out.wrong.push_back(
        fmt::format("of type s3 sets both access keys and `credentials: {}`; remove one", s3.credentials));
  if (s3.aws_access_key_id.empty() != s3.aws_secret_access_key.text.empty())
    out.wrong.emplace_back("of type s3 needs both aws_access_key_id and aws_secret_access_key, or neither");
  out.choice("s3", "sse", s3.sse, {"AES256", "aws:kms", "aws:kms:dsse"});
  if (!s3.sse_kms_key_id.empty() && s3.sse.empty()) s3.sse = "aws:kms";
  if (!s3.sse_kms_key_id.empty() && s3.sse == "AES256")
    out.wrong.emplace_back("sets sse_kms_key_id, which requires `sse: aws:kms`");
  if (s3.storage_class == "GLACIER" || s3.storage_class == "DEEP_ARCHIVE")
    out.wrong.push_back(
        fmt::format("has the storage_class {}, whose objects cannot be read; use GLACIER_IR", s3.storage_class));
  // 0 is the default, as in stock.
  if (s3.upload_part_size == 0) s3.upload_part_size = S3Backend().upload_part_size;
  if (s3.upload_concurrency == 0) s3.upload_concurrency = S3Backend().upload_concurrency;
  return out;
}

}  // namespace kraken::config
