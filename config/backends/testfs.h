#pragma once

#include "config/backends/common.h"

namespace kraken::config {

struct TestFsBackend {
  std::string addr;  // host:port
  std::string root;
  std::string name_path;
  friend bool operator==(const TestFsBackend&, const TestFsBackend&) = default;
};

void fields(Is<TestFsBackend> auto& testfs, const auto& each) {
  each("addr", testfs.addr);
  each("root", testfs.root);
  each("name_path", testfs.name_path);
}

BackendCheck check(TestFsBackend& testfs, const std::string& type);

}  // namespace kraken::config
