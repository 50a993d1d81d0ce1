#pragma once

#include "config/backends/common.h"

namespace kraken::config {

struct S3Backend {
  std::string username = {};
  std::string region = {};
  std::string bucket = {};
  std::string endpoint = {};  // host or host:port; "": AWS itself
  bool disable_ssl = false;
  bool force_path_style = false;
  std::string root_directory = {};
  std::uint64_t upload_part_size = 64 << 20;
  std::uint32_t upload_concurrency = 10;
  std::string name_path = {};
  std::string credentials = {};        // their source (s3_login.h); "": the first that is set
  std::string aws_access_key_id = {};  // "": all three come from the environment
  Secret aws_secret_access_key = {};
  Secret aws_session_token = {};
  std::string sse = {};
  std::string sse_kms_key_id = {};
  std::string storage_class = {};  // of blobs
  friend bool operator==(const S3Backend&, const S3Backend&) = default;
};

void fields(Is<S3Backend> auto& s3, const auto& each) {
  each("username", s3.username);
  each("region", s3.region);
  each("bucket", s3.bucket);
  each("endpoint", s3.endpoint);
  each("disable_ssl", s3.disable_ssl);
  each("force_path_style", s3.force_path_style);
  each("root_directory", s3.root_directory);
  each("upload_part_size", s3.upload_part_size);
  each("upload_concurrency", s3.upload_concurrency);
  each("name_path", s3.name_path);
  each("credentials", s3.credentials);
  each("aws_access_key_id", s3.aws_access_key_id);
  each("aws_secret_access_key", s3.aws_secret_access_key);
  each("aws_session_token", s3.aws_session_token);
  each("sse", s3.sse);
  each("sse_kms_key_id", s3.sse_kms_key_id);
  each("storage_class", s3.storage_class);
}

BackendCheck check(S3Backend& s3, const std::string& type);

}  // namespace kraken::config
