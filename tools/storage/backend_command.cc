#include <CLI/CLI.hpp>

#include "config/load.h"
#include "http/client.h"
#include "src/net/deadline.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "storage/backend/backends.h"
#include "storage/backend/trial.h"
#include "tools/command.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

struct Words {
  std::string file = "/etc/kraken/node.yaml";
  std::string secrets;
};

constexpr Duration kEachMax = std::chrono::seconds(30);

int check(const Words& words) {
  config::LoadOptions options = service_options(words.file);
  if (!words.secrets.empty()) options.secrets = words.secrets;
  const auto loaded = config::load_node(options);
  if (!loaded) return report(loaded.error()), kExitConfig;
  for (const std::string& said : loaded->warnings) fmt::print(stderr, "kraken: warning: {}\n", said);

  net::Loops loops(1, "backends");
  net::FilePool files(1, 64);
  bool all_good = true;
  {
    http::Client client(files, http::outbound());
    const backend::Backends backends = backend::Backends::make(loaded->config, client, files);
    if (backends.empty()) return report(Error{Code::kNotFound, words.file + " configures no backend"}), kExitNotFound;
    std::vector<std::vector<std::string>> rows{{"backend", "result"}};
    for (const auto& place : backends.places()) {
      auto trying = net::with_deadline(kEachMax, backend::try_out(*place), "the backend");
      const auto tried = net::block_on(loops.at(0).executor(), std::move(trying));
      all_good = all_good && tried.has_value();
      rows.push_back({place->name, tried ? *tried : tried.error().detail});
    }
    fmt::print("{}", format_table(rows));
    loops.stop();
  }
  return all_good ? kExitOk : kExitFailed;
}

}  // namespace

void add_backend(CLI::App& app, Invocation& invocation) {
  CLI::App* backend = add_command(app, "backend", "Check storage backends", kStorageGroup);
  backend->require_subcommand(1);
  auto words = std::make_shared<Words>();
  CLI::App* command =
      add_command(*backend, "check", "Test each configured backend: connect, authenticate, write, read and delete");
  command->add_option("-c,--config,file", words->file, "Read this node configuration file")->capture_default_str();
  command->add_option("--secrets", words->secrets, "Merge this file of passwords and tokens over the configuration");
  command->footer("Example:\n  kraken backend check --config /etc/kraken/node.yaml");
  command->callback([&invocation, words] { invocation.run = [words] { return check(*words); }; });
}

}  // namespace kraken::tools
