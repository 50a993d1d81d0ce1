// kraken cache: the images and models that the nodes have cached from upstreams.

#include "src/registry/hub/names.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/image_names.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

Outcome show_cache(const AdminSession& cluster) {
  KR_TRY(const auto status, cluster.call(api::kCache.status()));
  std::string text =
      status.expiry_s ? fmt::format("Cached images expire after {} without a pull.\n", human_duration(*status.expiry_s))
                      : "Cached images do not expire; see gc.cache_expiry.\n";
  for (const std::string& pin : status.pins) text += fmt::format("Pinned: {}\n", pod_name(pin));
  return cluster.document("cache.status", status, text);
}

struct CachedImage {
  std::string name;

  void declare(Options& options) { options.add("name", name, arg::kImage, "Image, by tag or digest").required(); }
  std::string line(std::string_view state) const { return fmt::format("{} {}\n", pod_name(name), state); }
};

Outcome drop_image(const CachedImage& image, const AdminSession& cluster) {
  KR_TRY(const api::Dropped result, cluster.call(api::kCache.drop({hub::image_name_of(image.name)})));
  return cluster.document(
      "cache.drop", result,
      image.line(result.manifests == 0 ? "was not cached" : "is dropped; garbage collection frees its space later"));
}

Outcome pin_image(const CachedImage& image, const AdminSession& cluster) {
  KR_TRY(const api::Pinned result, cluster.call(api::kCache.pin({hub::image_name_of(image.name)})));
  return cluster.document("cache.pin", result, image.line("is pinned; the nodes fetch what they lack of it"));
}

Outcome unpin_image(const CachedImage& image, const AdminSession& cluster) {
  KR_TRY(const api::Pinned result, cluster.call(api::kCache.unpin({hub::image_name_of(image.name)})));
  return cluster.document("cache.unpin", result,
                          image.line(result.was_pinned == true ? "is no longer pinned" : "was not pinned"));
}

struct OpenCacheArguments {
  std::string pattern;

  void declare(Options& options) { options.add("pattern", pattern, arg::kImage, "Repository or pattern").required(); }
};

Outcome open_images(const OpenCacheArguments& arguments, const AdminSession& cluster) {
  KR_TRY(const auto applied, cluster.call(api::kTeams.open_cached({arguments.pattern})));
  return applied_change(
      cluster, "cache.open", applied,
      fmt::format("These need no pull secret any more:\n{}\n", join_pod_names(applied.repositories, "\n")));
}

}  // namespace

Commands cache_commands() {
  return {
      command_group("cache", "Drop or pin images that are cached from upstreams"),
      command<show_cache>("cache status", "Show the expiry period and the pinned images",
                          "Example:\n  kraken cache status"),
      command<drop_image, CachedImage>("cache drop", "Forget a cached image, or all of a repository",
                                       "Example:\n  kraken cache drop hub/library/debian:12"),
      command<open_images, OpenCacheArguments>(
          "cache open", "Let the cluster's rules decide on private images whose upstream no longer checks pull secrets",
          "Example:\n  kraken cache open 'registry.example.com/**'"),
      command<pin_image, CachedImage>("cache pin", "Keep a cached image from expiry and eviction",
                                      "Example:\n  kraken cache pin hub/library/debian:12"),
      command<unpin_image, CachedImage>("cache unpin", "Remove a pin",
                                        "Example:\n  kraken cache unpin hub/library/debian:12")};
}

}  // namespace kraken::tools
