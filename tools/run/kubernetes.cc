#include "tools/run/kubernetes.h"

#include <thread>

#include "config/values.h"
#include "src/base/file.h"
#include "src/base/json.h"
#include "src/base/json_fields.h"
#include "src/base/secret.h"

namespace kraken::tools {
namespace {

constexpr const char* kServiceAccount = "/var/run/secrets/kubernetes.io/serviceaccount";

Result<Reply> call_api_server(http::Method method, std::string target, std::string body) {
  const std::filesystem::path account = kServiceAccount;
  const char* const host = std::getenv("KUBERNETES_SERVICE_HOST");
  const char* const port = std::getenv("KUBERNETES_SERVICE_PORT");
  if (host == nullptr || port == nullptr)
    return fail(Code::kInvalidArgument, "this command must run in a Kubernetes pod");
  KR_TRY(const std::string token, read_secret(account / "token"));
  KR_TRY(const std::uint64_t port_number, config::parse_integer(port));
  net::TlsFiles trusted;
  KR_TRY(trusted.authorities.emplace_back(), net::PemFile::read(account / "ca.crt"));
  KR_TRY(const auto tls, net::TlsClient::make(trusted, false, ""));
  return Caller().call({.method = method,
                        .host = host,
                        .port = static_cast<std::uint16_t>(port_number),
                        .tls = tls,
                        .target = std::move(target),
                        .headers = {{"Authorization", "Bearer " + token},
                                    {"Content-Type", method == http::Method::kPatch ? "application/json-patch+json"
                                                                                    : "application/json"}},
                        .body = std::move(body)});
}

struct KubernetesNode {
  struct Metadata {
    std::map<std::string, std::string> labels{};
    void fields(this auto& s, auto each) { KR_NULLABLE(labels) }
  };
  struct Taint {
    std::string key{};
    void fields(this auto& s, auto each) { KR_NULLABLE(key) }
  };
  struct Spec {
    std::vector<Taint> taints{};
    void fields(this auto& s, auto each) { KR_NULLABLE(taints) }
  };
  Metadata metadata;
  Spec spec;
  void fields(this auto& s, auto each) { KR_NULLABLE(metadata, spec) }
};

struct DaemonSetStatus {
  int desired = 0, ready = 0;
  std::optional<std::int64_t> generation{};  // There is none until the controller has counted the workers.
  void fields(this auto& s, auto each) {
    each("desiredNumberScheduled", s.desired);
    each("numberReady", s.ready);
    each("observedGeneration", s.generation);
  }
};

struct DaemonSet {
  DaemonSetStatus status{};
  void fields(this auto& s, auto each) { KR_REQUIRED(status) }
};

Result<KubernetesNode> get_kubernetes_node(const std::string& name) {
  KR_TRY(const Reply reply, call_api_server(http::Method::kGet, "/api/v1/nodes/" + name, {}));
  if (reply.status != 200) return std::unexpected(error_of(reply, "node " + name));
  return parse_message<KubernetesNode>(reply.body);
}

/// Null if it is absent.
nlohmann::json field_at(const nlohmann::json& object, const char* pointer) {
  const nlohmann::json::json_pointer path(pointer);
  return object.contains(path) ? object[path] : nlohmann::json();
}

/// The workers whose kubelet has not acknowledged its pod of the DaemonSet.
Result<std::vector<std::string>> silent_workers(const std::string& name) {
  KR_TRY(const Reply reply,
         call_kubernetes("api/v1",
                         "pods?labelSelector=app.kubernetes.io/name%3Dkraken&fieldSelector=status.phase%3DPending"));
  std::vector<std::string> workers;
  for (const auto& pod : field_at(json_or_null(reply.body), "/items")) {
    if (field_at(pod, "/metadata/ownerReferences/0/name") != name || !field_at(pod, "/status/startTime").is_null())
      continue;
    const auto worker = field_at(pod,
                                 "/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/"
                                 "nodeSelectorTerms/0/matchFields/0/values/0");
    if (worker.is_string()) workers.push_back(worker);
  }
  return workers;
}

}  // namespace

Result<Reply> call_kubernetes(const std::string& group, const std::string& resource, std::string body) {
  const auto space = file::read_all(std::filesystem::path(kServiceAccount) / "namespace", 1024);
  if (!space) return fail(Code::kInvalidArgument, "this command must run in a Kubernetes pod");
  const http::Method method = body.empty() ? http::Method::kGet : http::Method::kPost;
  return call_api_server(method, fmt::format("/{}/namespaces/{}/{}", group, *space, resource), std::move(body));
}

Result<std::string> node_label(const std::string& node, const std::string& key) {
  KR_TRY(const KubernetesNode found, get_kubernetes_node(node));
  if (!found.metadata.labels.contains(key)) return fail(Code::kNotFound, "node {} has no label {}", node, key);
  return found.metadata.labels.at(key);
}

Result<> remove_taint(const std::string& node, const std::string& key) {
  if (node.empty()) return fail(Code::kInvalidArgument, "set HOST_NAME to the name of the Kubernetes node");
  KR_TRY(const KubernetesNode found, get_kubernetes_node(node));
  nlohmann::json patch;
  for (std::size_t i = found.spec.taints.size(); i-- > 0;) {
    if (found.spec.taints[i].key != key) continue;
    patch.push_back({{"op", "test"}, {"path", fmt::format("/spec/taints/{}/key", i)}, {"value", key}});
    patch.push_back({{"op", "remove"}, {"path", fmt::format("/spec/taints/{}", i)}});
  }
  if (patch.empty()) return {};
  KR_TRY(const Reply patched, call_api_server(http::Method::kPatch, "/api/v1/nodes/" + node, patch.dump()));
  if (patched.status != 200) return std::unexpected(error_of(patched, "node " + node));
  return {};
}

Result<std::vector<std::string>> wait_for_daemon_set(const std::string& name, Duration timeout) {
  constexpr Duration kAcknowledgeMax = std::chrono::seconds(30);
  const MonotonicTime start = system_clock().monotonic();
  for (;;) {
    KR_TRY(const Reply reply, call_kubernetes("apis/apps/v1", "daemonsets/" + name));
    const auto set = parse_message<DaemonSet>(reply.body);
    if (reply.status != 200 || !set) return std::unexpected(error_of(reply, name));
    const int missing = set->status.desired - set->status.ready;
    const Duration waited = system_clock().monotonic() - start;
    KR_TRY(const auto silent, waited > kAcknowledgeMax ? silent_workers(name) : std::vector<std::string>());
    if (missing <= std::ssize(silent) && set->status.generation) return silent;
    if (waited > timeout)
      return fail(Code::kDeadlineExceeded, "{} pods of {} are not ready; see their logs", missing, name);
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

}  // namespace kraken::tools
