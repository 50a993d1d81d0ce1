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
  std::string image;

  void declare(Options& options) {
    options.add("-c,--config,file", file, arg::kFile, "Read this node configuration file").shows_default();
    options.add("--secrets", secrets, arg::kFile, "Merge this file of passwords and tokens over the configuration");
    options.add("--image", image, arg::kText, "Instead, pull the manifest and the start of a layer of this NAME:TAG");
  }
};

constexpr Duration kEachMax = std::chrono::seconds(30);

/// `name` is a pod's or the cluster's. No node is asked for it, because none may run yet.
net::Task<std::string> try_named_image(const backend::Backends& backends, std::string name) {
  const std::size_t start = begins_with_host(name) ? name.find('/') + 1 : 0;
  KR_CO_TRY(QualifiedTag image, QualifiedTag::parse(name.substr(start)));
  if (start > 0) {
    KR_CO_TRY(const auto stored, backends.mirror_of(name.substr(0, start - 1), image.repository));
    if (!stored) co_return fail(Code::kNotFound, "{} is not in registry.mirrors", name.substr(0, start - 1));
    image.repository = *stored;
  }
  co_return co_await backend::try_image(backends, std::move(image));
}

Outcome check_backends(const BackendArguments& arguments) {
  config::LoadOptions options = service_options(arguments.file);
  if (!arguments.secrets.empty()) options.secrets = arguments.secrets;
  const auto loaded = config::load_node(options);
  if (!loaded) return bad_configuration(loaded.error());
  for (const std::string& said : loaded->warnings) fmt::print(stderr, "kraken: warning: {}\n", said);

  net::Loops loops(1, "backends");
  net::FilePool files(1, 64);
  bool all_good = true;
  Rows rows{{arguments.image.empty() ? "backend" : "image", "result"}};
  {
    http::Client client(files, http::outbound());
    const backend::Backends backends = backend::Backends::make(loaded->config, client, files);
    if (backends.empty())
      return failure(Error{Code::kNotFound,
                           arguments.file + " configures no backend; `kraken status` checks the mirrors of documents"});
    const auto report = [&](std::string name, net::Task<std::string> trial) {
      auto trying = net::with_deadline(kEachMax, std::move(trial), "the backend");
      const auto tried = net::block_on(loops.at(0).executor(), std::move(trying));
      all_good = all_good && tried.has_value();
      rows.push_back({std::move(name), quote_node(tried ? *tried : tried.error().detail)});
    };
    if (arguments.image.empty()) {
      for (const auto& place : backends.places()) report(pod_name(place->name), backend::try_out(*place));
    } else {
      report(arguments.image, try_named_image(backends, arguments.image));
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
              "Examples:\n  kraken backend check --config /etc/kraken/node.yaml\n"
              "  kraken backend check --image registry.example.com/team/app:v1")};
}

}  // namespace kraken::tools
