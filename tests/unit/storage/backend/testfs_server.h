#pragma once
// The development backend in this process, on a port of 127.0.0.1, and how a node is told of it.

#include <cstdlib>
#include <memory>
#include <string>

#include "config/config.h"
#include "http/server.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "storage/backend/backends.h"
#include "tests/unit/temporary_folder.h"
#include "tools/run/testfs.h"

namespace kraken::backend::test {

class TestFsServer {
 public:
  TestFsServer() { start(0); }
  ~TestFsServer() { stop(); }

  /// Its files stay, and so does its port.
  void stop() {
    if (server_) server_->stop(std::chrono::milliseconds(100));
    server_.reset();
  }
  void start_again() { start(port_); }

  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  const std::filesystem::path& folder() const { return folder_.path(); }
  net::Loops& loops() { return loops_; }
  net::FilePool& pool() { return pool_; }

  config::NodeConfig config(std::string name_path = "", std::string names = ".*") const {
    config::Backend entry;
    entry.names = std::move(names);
    entry.type = "testfs";
    entry.settings = config::TestFsBackend{.addr = address(), .root = "store", .name_path = std::move(name_path)};
    entry.name = "store";
    config::NodeConfig config;
    config.backends.push_back(std::move(entry));
    return config;
  }

 private:
  void start(std::uint16_t port) {
    http::Router router;
    tools::add_testfs_routes(router, folder_.path(), pool_);
    server_ = std::make_unique<http::Server>(loops_, pool_, std::move(router), http::Limits{}, nullptr, "testfs");
    if (!server_->listen("127.0.0.1", port)) std::abort();
    port_ = server_->port();
  }

  const kraken::test::TemporaryFolder folder_;
  net::Loops loops_{1, "testfs"};
  net::FilePool pool_{1, 64, "testfs"};
  std::unique_ptr<http::Server> server_;
  std::uint16_t port_ = 0;
};

}  // namespace kraken::backend::test
