#include "config/backends/testfs.h"

#include <fmt/format.h>

namespace kraken::config {

BackendCheck check(TestFsBackend& testfs, const std::string&) {
  BackendCheck out{.name = fmt::format("testfs:{}/{}", testfs.addr, testfs.root), .wrong = {}};
  if (testfs.addr.empty()) out.wrong.emplace_back("of type testfs requires `addr` (host:port)");
  out.host_and_port("addr", testfs.addr);
  return out;
}

}  // namespace kraken::config
