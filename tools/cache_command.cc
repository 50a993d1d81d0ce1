// kraken cache: the images and models that the nodes have cached from upstreams.

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "http/url.h"
#include "src/hub/names.h"
#include "tools/admin_session.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

Result<int> show_cache(const AdminSession& cluster) {
  KR_TRY(auto status, cluster.call(http::Method::kGet, "/cache"));
  std::string text = status["expiry_s"].is_number() ? fmt::format("Cached images expire after {} without a pull.\n",
                                                                  human_duration(status.value("expiry_s", 0.0)))
                                                    : "Cached images do not expire; see gc.cache_expiry.\n";
  for (const json& pin : status["pins"]) text += fmt::format("Pinned: {}\n", pin.get<std::string>());
  cluster.print("cache.status", status, text);
  return kExitOk;
}

struct CacheChange {
  std::string verb, help;
  http::Method method;
  std::string path;
  std::string (*outcome)(const json&);
};

void add_change(CLI::App& cache, Invocation& invocation, const CacheChange& change) {
  const auto name = std::make_shared<std::string>();
  const auto run = [name, change](const AdminSession& cluster) -> Result<int> {
    KR_TRY(const json result,
           cluster.call(change.method, change.path + "?name=" + http::query_escape(hub::image_name_of(*name))));
    cluster.print("cache." + change.verb, result, fmt::format("{} {}\n", *name, change.outcome(result)));
    return kExitOk;
  };
  CLI::App* command = add_admin_command(cache, invocation, change.verb, change.help, run);
  command->add_option("name", *name, "Image, by tag or digest")->required();
  command->footer(fmt::format("Example:\n  kraken cache {} hub/library/debian:12", change.verb));
}

}  // namespace

void add_cache(CLI::App& app, Invocation& invocation) {
  CLI::App* cache = add_command(app, "cache", "Drop or pin images that are cached from upstreams");
  cache->require_subcommand(1);
  add_admin_command(*cache, invocation, "status", "Show the expiry period and the pinned images", show_cache)
      ->footer("Example:\n  kraken cache status");
  add_change(*cache, invocation,
             {"drop", "Forget a cached image, or all of a repository", http::Method::kDelete, "/cache",
              [](const json& result) -> std::string {
                return result.value("manifests", 0) == 0 ? "was not cached"
                                                         : "is dropped; garbage collection frees its space later";
              }});
  add_change(*cache, invocation,
             {"pin", "Keep a cached image from expiry and eviction", http::Method::kPut, "/cache/pins",
              [](const json&) -> std::string {
                return "is pinned; layers that the nodes lack are kept from their next pull";
              }});
  add_change(*cache, invocation,
             {"unpin", "Remove a pin", http::Method::kDelete, "/cache/pins", [](const json& result) -> std::string {
                return result.value("was_pinned", false) ? "is no longer pinned" : "was not pinned";
              }});
}

}  // namespace kraken::tools
