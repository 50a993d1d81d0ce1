// kraken cache: the images and models that the nodes have cached from upstreams.

#include <fmt/ranges.h>

#include <CLI/CLI.hpp>

#include "src/registry/hub/names.h"
#include "tools/admin_session.h"
#include "tools/image_names.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

Result<int> show_cache(const AdminSession& cluster) {
  KR_TRY(const auto status, cluster.call(api::kCache.status()));
  std::string text =
      status.expiry_s ? fmt::format("Cached images expire after {} without a pull.\n", human_duration(*status.expiry_s))
                      : "Cached images do not expire; see gc.cache_expiry.\n";
  for (const std::string& pin : status.pins) text += fmt::format("Pinned: {}\n", pin);
  cluster.print_message("cache.status", status, text);
  return kExitOk;
}

void add_change(CLI::App& cache, Invocation& invocation, const std::string& verb, const char* help, const auto& route,
                auto outcome) {
  const auto name = std::make_shared<std::string>();
  const auto run = [name, verb, route, outcome](const AdminSession& cluster) -> Result<int> {
    KR_TRY(const auto result, cluster.call(route({hub::image_name_of(*name)})));
    cluster.print_message("cache." + verb, result, fmt::format("{} {}\n", *name, outcome(result)));
    return kExitOk;
  };
  CLI::App* command = add_admin_command(cache, invocation, verb, help, run);
  command->add_option("name", *name, "Image, by tag or digest")->type_name(kImageName)->required();
  command->footer(fmt::format("Example:\n  kraken cache {} hub/library/debian:12", verb));
}

}  // namespace

void add_cache(CLI::App& app, Invocation& invocation) {
  CLI::App* cache = add_command(app, "cache", "Drop or pin images that are cached from upstreams", kStorageGroup);
  cache->require_subcommand(1);
  add_admin_command(*cache, invocation, "status", "Show the expiry period and the pinned images", show_cache)
      ->footer("Example:\n  kraken cache status");
  add_change(*cache, invocation, "drop", "Forget a cached image, or all of a repository", api::kCache.drop,
             [](const api::Dropped& result) {
               return result.manifests == 0 ? "was not cached" : "is dropped; garbage collection frees its space later";
             });
  const auto pattern = std::make_shared<std::string>();
  const auto open = [pattern](const AdminSession& cluster) -> Result<int> {
    KR_TRY(const auto applied, cluster.call(api::kTeams.open_cached({*pattern})));
    return print_applied(
        cluster, "cache.open", applied,
        fmt::format("These need no pull secret any more:\n{}\n", fmt::join(applied.repositories, "\n")));
  };
  add_admin_command(*cache, invocation, "open",
                    "Let the cluster's rules decide on private images whose upstream no longer checks pull secrets",
                    open)
      ->footer("Example:\n  kraken cache open 'registry.example.com/**'")
      ->add_option("pattern", *pattern, "Repository or pattern")
      ->type_name(kImageName)
      ->required();
  add_change(*cache, invocation, "pin", "Keep a cached image from expiry and eviction", api::kCache.pin,
             [](const api::Pinned&) { return "is pinned; the nodes fetch what they lack of it"; });
  add_change(*cache, invocation, "unpin", "Remove a pin", api::kCache.unpin, [](const api::Pinned& result) {
    return result.was_pinned == true ? "is no longer pinned" : "was not pinned";
  });
}

}  // namespace kraken::tools
