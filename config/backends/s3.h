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

Fields fields(S3Backend& s3);
BackendCheck check(S3Backend& s3, const std::string& type);

}  // namespace kraken::config
