#pragma once

#include "config/backends/common.h"

namespace kraken::config {

struct HdfsBackend {
  std::vector<std::string> namenodes = {};  // host:port of their web pages
  std::string username = {};
  std::string root_directory = "/infra/dockerRegistry/";
  std::string name_path = {};
  std::string upload_directory = "_uploads";  // below the root
  std::string delegation_token = {};          // file; its token counts in place of the username
  bool https = false;
  std::string ca = {};  // file
  friend bool operator==(const HdfsBackend&, const HdfsBackend&) = default;
};

Fields fields(HdfsBackend& hdfs);
BackendCheck check(HdfsBackend& hdfs, const std::string& type);

}  // namespace kraken::config
