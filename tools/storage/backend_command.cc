// kraken backend check: tries each backend of a configuration file.

#include "config/load.h"
#include "http/client.h"
#include "src/net/deadline.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "storage/backend/backends.h"
#include "storage/backend/trial.h"
#include "tools/command.h"
#include "tools/host_config.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

struct BackendArguments {
  std::string file = "/etc/kraken/node.yaml";
  std::string secrets;

  void declare(Options& options) {
    options.add("-c,--config,file", file, arg::kFile, "Read this node configuration file").shows_default();
    options.add("--secrets", secrets, arg::kFile, "Merge this file of passwords and tokens over the configuration");
  }
};

constexpr Duration kEachMax = std::chrono::seconds(30);

Outcome check_backends(const BackendArguments& arguments) {
  config::LoadOptions options = service_options(arguments.file);
  if (!arguments.secrets.empty()) options.secrets = arguments.secrets;
  const auto loaded = config::load_node(options);
  if (!loaded) return bad_configuration(loaded.error());
  for (const std::string& said : loaded->warnings) fmt::print(stderr, "kraken: warning: {}\n", said);

  net::Loops loops(1, "backends");
  net::FilePool files(1, 64);
  bool all_good = true;
  Rows rows{{"backend", "result"}};
  {
    http::Client client(files, http::outbound());
    const backend::Backends backends = backend::Backends::make(loaded->config, client, files);
    if (backends.empty()) return failure(Error{Code::kNotFound, arguments.file + " configures no backend"});
    for (const auto& place : backends.places()) {
      auto trying = net::with_deadline(kEachMax, backend::try_out(*place), "the backend");
      const auto tried = net::block_on(loops.at(0).executor(), std::move(trying));
      all_good = all_good && tried.has_value();
      rows.push_back({pod_name(place->name), quote_node(tried ? *tried : tried.error().detail)});
    }
    loops.stop();
  }
  return {Value{format_table(rows)}, all_good ? kExitOk : kExitFailed};
}

}  // namespace

Commands backend_commands() {
  return {command_group("backend", "Check storage backends"),
          command<check_backends, BackendArguments>(
              "backend check", "Test each configured backend: connect, authenticate, write, read and delete",
              "Example:\n  kraken backend check --config /etc/kraken/node.yaml")};
}

}  // namespace kraken::tools
