#pragma once

#include "config/backends/common.h"

namespace kraken::config {

struct TestFsBackend {
  std::string addr;  // host:port
  std::string root;
  std::string name_path;
  friend bool operator==(const TestFsBackend&, const TestFsBackend&) = default;
};

Fields fields(TestFsBackend& testfs);
BackendCheck check(TestFsBackend& testfs, const std::string& type);

}  // namespace kraken::config
