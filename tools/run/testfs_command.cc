// kraken testfs: a file server that stands in for a storage backend.

#include <cstdio>

#include "http/browsers.h"
#include "http/errors.h"
#include "http/server.h"
#include "src/base/file.h"
#include "src/net/file_pool.h"
#include "src/net/listen.h"
#include "src/net/loop.h"
#include "tools/command.h"
#include "tools/run/signals.h"
#include "tools/run/testfs.h"

namespace kraken::tools {
namespace {

struct TestfsArguments {
  std::string host = "127.0.0.1";
  std::uint16_t port = 14000;
  std::string folder = "/tmp/kraken-testfs";

  void declare(Options& options) {
    options.add("--host", host, arg::kHost, "Bind this loopback address").shows_default();
    options.add("--port", port, "Bind this port; 0 picks a free one").shows_default();
    options.add("--root", folder, arg::kDirectory, "Store files in this directory").shows_default();
  }
};

Outcome serve_files(const TestfsArguments& arguments, Printer& out) {
  block_stop_signals();
  if (auto allowed = net::check_bind(arguments.host, false); !allowed) return failure(allowed.error());
  if (auto made = file::make_folders(arguments.folder); !made) return failure(made.error());
  http::Security security;
  security.rules.push_back(http::cross_site_rule());  // It has no list of names, so it takes any.
  net::Loops loops(1, "testfs");
  net::FilePool pool(2, 256);
  http::Router router;
  add_testfs_routes(router, arguments.folder, pool);
  http::Server server(loops, pool, std::move(router), http::Limits{}, http::plain_error, "testfs", std::move(security));
  if (auto bound = server.listen(arguments.host, arguments.port); !bound) return failure(bound.error());
  out.print("kraken testfs: http://{}:{} serves {}\n", arguments.host, server.port(), arguments.folder);
  std::fflush(stdout);
  wait_for_stop();
  server.stop(std::chrono::seconds(5));
  loops.stop();
  return kExitOk;
}

}  // namespace

Commands testfs_commands() {
  return {command<serve_files, TestfsArguments>(
      "testfs", "Run an HTTP file server as a storage backend for development and tests",
      "Example:\n  kraken testfs --root /tmp/files &\n"
      "  curl -d hello http://127.0.0.1:14000/files/a/b")};
}

}  // namespace kraken::tools
