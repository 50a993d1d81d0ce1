#pragma once

#include "config/backends/common.h"

namespace kraken::config {

/// Google Cloud Storage.
struct GcsBackend {
  std::string username = {};
  std::string bucket = {};
  std::string endpoint = {};  // "": Google's own
  std::string root_directory = {};
  std::uint64_t upload_part_size = 64 << 20;
  std::string name_path = {};
  std::string key_style = {};    // "docker" or "kraken": the form of the bucket's names; "": the bucket tells
  std::string credentials = {};  // "" and "key": the key below; or who gives tokens (gcs_login.h)
  Secret access_blob = {};       // the JSON of a service account's key
  std::string access_file = {};  // or where it is
  friend bool operator==(const GcsBackend&, const GcsBackend&) = default;
};

Fields fields(GcsBackend& gcs);
BackendCheck check(GcsBackend& gcs, const std::string& type);

}  // namespace kraken::config
