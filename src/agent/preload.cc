#include "src/agent/preload.h"

#include <algorithm>
#include <vector>

#include "src/net/program.h"
#include "src/net/deadline.h"
#include "src/agent/unpack/docker.h"
#include "src/base/text.h"

namespace kraken::agent {

namespace {

std::string last_line(std::string_view text) {
  text = trim_end(text, "\n\r ");
  return std::string(text.substr(text.rfind('\n') + 1).substr(0, 500));
}

bool is_namespace(std::string_view text) {
  return text.size() <= 76 && !text.starts_with('-') && std::ranges::all_of(text, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-';
  });
}

net::Task<void> pull_with_tool(std::string ns, std::string image) {
  std::vector<std::string> ctr{"ctr"};
  if (!ns.empty()) ctr.insert(ctr.end(), {"--namespace", ns});
  ctr.insert(ctr.end(), {"images", "pull", "--plain-http", image});
  std::string tool = ctr.front();
  auto ended = co_await net::run_program(std::move(ctr));
  // crictl pulls into the namespace of kubelet's images, and no other.
  if (!ended && ended.error().code == Code::kNotFound && (ns.empty() || ns == "k8s.io")) {
    tool = "crictl";
    ended = co_await net::run_program({tool, "pull", image});
  }
  if (!ended && ended.error().code == Code::kNotFound)
    co_return fail(Code::kUnsupported, "preloading into containerd requires {} in the agent's PATH (ctr is in Debian's containerd package)",
                   ns.empty() || ns == "k8s.io" ? "`kraken runtime unpack` on this host, or ctr or crictl" : "ctr");
  if (!ended) co_return std::unexpected(std::move(ended).error());
  if (ended->code != 0) co_return fail(Code::kUnavailable, "{} pull {}: exit code {}: {}", tool, image, ended->code, last_line(ended->output));
  co_return Result<>{};
}

}  // namespace

net::Task<void> docker_pull(DockerEndpoint docker, std::string registry, QualifiedTag tag, Duration timeout) {
  constexpr std::string_view kScheme = "unix://";
  if (!docker.host.starts_with(kScheme))
    co_return fail(Code::kInvalidArgument, "docker pull: docker_host {} is not a unix:// socket", docker.host);
  auto pulling = unpack::docker_pull({docker.host.substr(kScheme.size()), std::move(docker.version)}, registry + "/" + tag.repository.str(), tag.tag.str());
  const auto pulled = co_await net::with_deadline(timeout, std::move(pulling), "wait for the engine");
  co_return pulled ? pulled : std::unexpected(pulled.error().within("docker pull"));
}

net::Task<void> containerd_pull(std::string ns, std::string registry, QualifiedTag tag, Duration timeout) {
  if (!is_namespace(ns)) co_return fail(Code::kInvalidArgument, "invalid containerd namespace \"{:.80}\": use letters, digits and ._-", ns);
  auto pulling = pull_with_tool(std::move(ns), registry + "/" + tag.str());
  co_return co_await net::with_deadline(timeout, std::move(pulling), "containerd pull");
}

}  // namespace kraken::agent
