#pragma once
// The HDFS of the tests: the one that the environment names, or one of hdfs_server.py, started once for this process.
//   KRAKEN_TEST_HDFS=host:port,host:port (all NameNodes' web pages) KRAKEN_TEST_HDFS_USER=.. (who may make folders)

#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "src/base/file.h"
#include "src/base/rng.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "storage/backend/hdfs/hdfs.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::backend::test {

/// Ends with this process, however that ends: then its standard input is closed.
class HdfsServer {
 public:
  HdfsServer() {
    const std::filesystem::path ready = folder_.path() / "ready";
    // Where it cannot start, the file is there at once, and empty.
    const std::string command = fmt::format("python3 '{0}' '{1}' || : > '{1}'", KR_HDFS_SERVER, ready.string());
    server_ = ::popen(command.c_str(), "we");
    for (int tries = 0; tries < 600 && !std::filesystem::exists(ready); ++tries)
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    std::istringstream lines(file::read_all(ready, 1000).value_or(""));
    for (std::string line; lines >> line;) namenodes_.push_back(line);
    if (namenodes_.empty()) throw std::runtime_error("no HDFS server; why is said above");
  }
  HdfsServer(const HdfsServer&) = delete;
  HdfsServer& operator=(const HdfsServer&) = delete;
  ~HdfsServer() {
    if (server_ != nullptr) ::pclose(server_);
  }
  const std::vector<std::string>& namenodes() const { return namenodes_; }

 private:
  const kraken::test::TemporaryFolder folder_;
  std::FILE* server_ = nullptr;
  std::vector<std::string> namenodes_;
};

inline bool is_foreign_hdfs() { return std::getenv("KRAKEN_TEST_HDFS") != nullptr; }

inline std::vector<std::string> hdfs_namenodes() {
  if (is_foreign_hdfs()) {
    std::istringstream all(std::getenv("KRAKEN_TEST_HDFS"));
    std::vector<std::string> namenodes;
    for (std::string one; std::getline(all, one, ',');) namenodes.push_back(one);
    return namenodes;
  }
  static const HdfsServer server;
  return server.namenodes();
}

/// A folder of one test, which is removed with all that is in it.
class HdfsFolder {
 public:
  HdfsFolder() = default;
  HdfsFolder(const HdfsFolder&) = delete;
  HdfsFolder& operator=(const HdfsFolder&) = delete;
  ~HdfsFolder() {
    const auto removed =
        ask({.method = http::Method::kDelete, .operation = "DELETE", .query = {{"recursive", "true"}}});
    EXPECT_TRUE(removed) << removed.error().to_string();
    loops_.stop();
  }

  const config::HdfsBackend& settings() const { return settings_; }
  /// `request.path` is below the folder: "", or begins with a slash.
  Result<std::string> ask(HdfsRequest request) {
    request.path.insert(0, options().root);
    return run(service_.ask(std::move(request)));
  }
  /// Of what was written and never got its name.
  std::vector<std::string> uploads() {
    std::vector<std::string> names;
    const auto listing = run(service_.listing(options().root + "/_uploads", ""));
    EXPECT_TRUE(listing) << listing.error().to_string();
    for (const hdfs_json::Status& entry : listing->entries) names.push_back(entry.name);
    return names;
  }

 private:
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }
  Hdfs::Options options() const { return Hdfs::options_of(settings_).value(); }

  static config::HdfsBackend make_settings() {
    const char* const user = std::getenv("KRAKEN_TEST_HDFS_USER");
    return {.namenodes = hdfs_namenodes(),
            .username = user == nullptr ? "kraken" : user,
            .root_directory = fmt::format("/kraken-test-{:016x}/", random_seed())};
  }

  const config::HdfsBackend settings_ = make_settings();
  net::Loops loops_{1, "hdfs-test"};
  net::FilePool files_{1, 64, "hdfs-test"};
  http::Client client_{files_};
  HdfsService service_{client_, files_, options().access};
};

}  // namespace kraken::backend::test
