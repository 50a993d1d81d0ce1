#include "config/backends/s3.h"

#include <fmt/format.h>

#include "config/as.h"

namespace kraken::config {

Fields fields(S3Backend& s3) {
  return {
      {"username", as::text(s3.username), "Selects credentials from Uber Kraken's `auth` section."},
      {"region", as::text(s3.region), "Region of the bucket."},
      {"bucket", as::text(s3.bucket), "Name of the bucket."},
      {"endpoint", as::text(s3.endpoint), "Address of the service, if it is not AWS."},
      {"disable_ssl", as::flag(s3.disable_ssl), "Connect without TLS."},
      {"force_path_style", as::flag(s3.force_path_style), "Put the bucket in the path, not in the host name."},
      root_directory_field(s3.root_directory),
      {"upload_part_size", as::bytes(s3.upload_part_size), "Size of each part of an upload."},
      {"upload_concurrency", as::number(s3.upload_concurrency, {0, kBackendCountMax}),
       "Parts of one blob that are sent at once."},
      name_path_field(s3.name_path),
      {"credentials",
       as::choice(s3.credentials, {"", "static", "environment", "profile", "container", "web_identity", "instance"}),
       "Source of the credentials. If empty, the first that is set."},
      {"aws_access_key_id", as::text(s3.aws_access_key_id), "ID of a static access key."},
      {"aws_secret_access_key", as::secret(s3.aws_secret_access_key.text), "Its secret."},
      {"aws_session_token", as::secret(s3.aws_session_token.text), "Its session token."},
      {"sse", as::choice(s3.sse, {"", "AES256", "aws:kms", "aws:kms:dsse"}), "Server-side encryption."},
      {"sse_kms_key_id", as::text(s3.sse_kms_key_id), "KMS key for that encryption."},
      {"storage_class", as::text(s3.storage_class), "Storage class of blobs."},
  };
}

BackendCheck check(S3Backend& s3, const std::string&) {
  // "/root" and "root" are one place.
  const std::string_view root = std::string_view(s3.root_directory).substr(s3.root_directory.starts_with('/') ? 1 : 0);
  BackendCheck out{.name = fmt::format("s3:{}/{}/{}", s3.endpoint.empty() ? "aws" : s3.endpoint, s3.bucket, root),
                   .wrong = {}};
  if (s3.bucket.empty()) out.wrong.emplace_back("of type s3 requires `bucket`");
  out.web_address("endpoint", s3.endpoint);
  const bool has_keys = !s3.aws_access_key_id.empty() || !s3.aws_secret_access_key.text.empty();
  if (has_keys && !s3.credentials.empty() && s3.credentials != "static")
    out.wrong.push_back(
        fmt::format("of type s3 sets both access keys and `credentials: {}`; remove one", s3.credentials));
  if (s3.aws_access_key_id.empty() != s3.aws_secret_access_key.text.empty())
    out.wrong.emplace_back("of type s3 needs both aws_access_key_id and aws_secret_access_key, or neither");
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
