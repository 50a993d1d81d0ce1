#include "tools/runtime/edits.h"

#include <algorithm>

#include "src/registry/oci/mirror_request.h"
#include "storage/backend/factory.h"

namespace kraken::tools::runtime {

bool Mirror::is_agent(std::string_view url) const {
  const std::string host = backend::canonical_host(url);
  return host == agent() || host == local_registry() ||
         host == fmt::format("{}:{}", registry::kDockerHubMirrorHost, port);
}

bool Mirror::is_own(std::string_view registry) const { return own.contains(backend::canonical_host(registry)); }

bool Mirror::is_third_party(std::string_view url, std::string_view registry) const {
  if (is_agent(url)) return false;
  if (url.contains("://")) url.remove_prefix(url.find("://") + 3);
  if (url.ends_with('/')) url.remove_suffix(1);
  if (url.ends_with("/v2")) url.remove_suffix(3);
  return url.contains('/') || backend::canonical_host(url) != backend::canonical_host(registry);
}

std::vector<std::string> Mirror::with_agent(std::vector<std::string> endpoints, const std::string& registry,
                                            bool resolves_tags) const {
  std::erase_if(endpoints, [this](const std::string& url) { return is_agent(url) && url.contains("/v2/"); });
  for (const std::string& url : endpoints) {
    if (is_agent(url)) return endpoints;
    resolves_tags = resolves_tags && !is_third_party(url, registry);
  }
  const std::string path = is_own(registry) ? "" : "/v2/" + registry::mirror_path(registry, resolves_tags);
  endpoints.insert(endpoints.begin(), "http://" + agent() + path);
  return endpoints;
}

std::span<const Runtime> runtimes() {
  static const std::vector<Runtime> all{
      {"containerd",
       {"/etc/containerd", "/usr/bin/containerd", "/usr/local/bin/containerd"},
       "/etc/containerd/config.toml",
       "run `systemctl restart containerd`",
       edit_containerd},
      {"docker",
       {"/etc/docker", "/usr/bin/dockerd", "/usr/sbin/dockerd"},
       "/etc/docker/daemon.json",
       "run `systemctl restart docker`",
       edit_docker},
      {"podman",
       {"/etc/containers", "/etc/crio"},
       "/etc/containers/registries.conf.d/50-kraken.conf",
       "on a host with CRI-O, run `systemctl reload crio`",
       edit_containers},
      {"k3s",
       {"/etc/rancher/k3s", "/var/lib/rancher/k3s"},
       "/etc/rancher/k3s/registries.yaml",
       "restart k3s or k3s-agent",
       edit_rancher},
      {"rke2",
       {"/etc/rancher/rke2", "/var/lib/rancher/rke2"},
       "/etc/rancher/rke2/registries.yaml",
       "restart rke2-server or rke2-agent",
       edit_rancher},
  };
  return all;
}

}  // namespace kraken::tools::runtime
