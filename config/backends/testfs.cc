#include "config/backends/testfs.h"

#include <fmt/format.h>

#include "config/as.h"

namespace kraken::config {

Fields fields(TestFsBackend& testfs) {
  return {
      {"addr", as::text(testfs.addr), "The server, as `HOST:PORT`."},
      {"root", as::text(testfs.root), "Prefix of all names."},
      name_path_field(testfs.name_path),
  };
}

BackendCheck check(TestFsBackend& testfs, const std::string&) {
  BackendCheck out{.name = fmt::format("testfs:{}/{}", testfs.addr, testfs.root), .wrong = {}};
  if (testfs.addr.empty()) out.wrong.emplace_back("of type testfs requires `addr` (host:port)");
  out.host_and_port("addr", testfs.addr);
  return out;
}

}  // namespace kraken::config
