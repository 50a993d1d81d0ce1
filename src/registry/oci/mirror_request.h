#pragma once
// How a container runtime tells its mirror which registry it pulls from (docs/reference/http-api.md). `kraken runtime`
// writes these forms, and agents and nodes read them.

#include <string>
#include <string_view>

#include "http/headers.h"
#include "src/registry/oci/registry.h"

namespace kraken::registry {

/// With containerd's `?ns=`: only that upstream may answer, never the cluster's own repository of the same name.
inline constexpr const char* kUpstreamOnlyHeader = "Kraken-Upstream-Only";
/// Instead of `?ns=`, for stargz-snapshotter. The client's credentials are then not those of that registry.
inline constexpr const char* kRegistryHeader = "Kraken-Registry";
/// On an administrator's push: the image takes the place of an upstream's, as at a site that cannot reach it.
/// The value is the registry's host. It matters only for an upstream that shares its names with the cluster's own.
inline constexpr const char* kLoadHeader = "Kraken-Load";
/// Docker sends no `?ns=`, and allows no path or header for a mirror. This spelling of 127.0.0.1 stands for Docker Hub.
inline constexpr std::string_view kDockerHubMirrorHost = "[::ffff:127.0.0.1]";

/// The first path components of a repository name that selects the upstream `host`, unless `?ns=` names one.
std::string mirror_path(std::string host, bool resolves_tags);

bool names_registry(const http::Operation& request);
/// The repository to serve. None: the one in the path. kNotFound: the runtime is to try its next source.
net::Task<std::optional<Repository>> resolve_mirror(Mirrors& mirrors, const http::Operation& request);

}  // namespace kraken::registry
