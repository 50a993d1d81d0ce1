#include "tools/deploy/chart_check.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "src/base/json.h"
#include "tools/deploy/goal.h"
#include "tools/host_config.h"
#include "tools/run/kubernetes.h"
#include "tools/status_session.h"

namespace kraken::tools {
namespace {

/// Null if it does not exist.
Result<nlohmann::json> get_resource(const std::string& group, const std::string& resource) {
  KR_TRY(const Reply reply, call_kubernetes(group, resource));
  if (reply.status == 404) return nlohmann::json();
  auto object = json_or_null(reply.body);
  if (reply.status != 200 || !object.is_object()) return std::unexpected(error_of(reply, resource));
  return object;
}

/// Null if it is absent.
nlohmann::json part_at(const nlohmann::json& object, const char* pointer) {
  const nlohmann::json::json_pointer path(pointer);
  return object.contains(path) ? object[path] : nlohmann::json();
}

/// Empty if it is absent.
std::string text_at(const nlohmann::json& object, const char* pointer) {
  const nlohmann::json text = part_at(object, pointer);
  return text.is_string() ? text.get<std::string>() : "";
}

/// What the node says or, if it does not respond, the release in the name of its pod's ConfigMap, which may be none.
std::string release_of(const nlohmann::json& pod, const health::ClusterStatus& status,
                       const std::string& stateful_set) {
  for (const health::NodeStatus& node : status.nodes)
    if (node.up && node.label == text_at(pod, "/metadata/name")) return node.version;
  const std::string prefix = stateful_set + "-node-";
  for (const auto& volume : part_at(pod, "/spec/volumes")) {
    const std::string name = text_at(volume, "/configMap/name");
    if (text_at(volume, "/name") == "config" && name.starts_with(prefix)) return name.substr(prefix.size());
  }
  return "";
}

Result<std::vector<nlohmann::json>> pods_of(const std::string& stateful_set) {
  KR_TRY(
      const nlohmann::json list,
      get_resource("api/v1", "pods?labelSelector=app.kubernetes.io/name%3Dkraken,app.kubernetes.io/component%3Dnode"));
  std::vector<nlohmann::json> pods;
  for (const auto& pod : part_at(list, "/items"))
    if (text_at(pod, "/metadata/generateName") == stateful_set + "-") pods.push_back(pod);
  return pods;
}

/// A node counts as stopped only when its pod is gone, because silence may be a fault of the network.
Result<> check_releases(const ChartArguments& arguments, const std::vector<nlohmann::json>& pods,
                        bool has_stateful_set) {
  if (pods.empty()) return {};
  const auto status = StatusSession(arguments.host).status().value_or(health::ClusterStatus());
  if (std::ranges::all_of(pods, [&](const nlohmann::json& pod) {
        return deploy::is_supported_release(release_of(pod, status, arguments.stateful_set));
      }))
    return {};
  std::vector<std::string> names(pods.size());
  std::ranges::transform(pods, names.begin(), [](const nlohmann::json& pod) { return text_at(pod, "/metadata/name"); });
  const std::string all_pods = fmt::format("pod {}", fmt::join(names, " "));
  const std::string stop =
      has_stateful_set ? "scale statefulset " + arguments.stateful_set + " --replicas=0" : "delete " + all_pods;
  return fail(Code::kConflict,
              "nodes of a release before 0.7.0 have not been stopped, and cannot share a cluster with this one. Read "
              "docs/operations/upgrade.md, stop all nodes, and repeat the upgrade, which starts them again:\n"
              "  kubectl -n {0} {1}\n  kubectl -n {0} wait --for=delete --timeout=5m {2}",
              text_at(pods.front(), "/metadata/namespace"), stop, all_pods);
}

/// A free worker would prove nothing, because a pod's volume may be tied to the one that it has.
Result<> check_own_workers(const std::vector<nlohmann::json>& pods) {
  std::map<std::string, std::string> pods_by_worker;
  for (const nlohmann::json& pod : pods) {
    const std::string name = text_at(pod, "/metadata/name");
    const std::string worker = text_at(pod, "/spec/nodeName");
    if (!worker.empty() && !pods_by_worker.emplace(worker, name).second)
      return fail(
          Code::kConflict,
          "{} and {} share the worker {}, so with node.antiAffinity=required, which is the default, one of them "
          "could stay Pending after its restart; move it to a worker of its own first, or set "
          "node.antiAffinity=preferred",
          pods_by_worker.at(worker), name, worker);
  }
  return {};
}

Result<> check_pods(const ChartArguments& arguments, bool has_stateful_set) {
  KR_TRY(const std::vector<nlohmann::json> pods, pods_of(arguments.stateful_set));
  KR_CHECK(check_releases(arguments, pods, has_stateful_set));
  return arguments.needs_own_workers ? check_own_workers(pods) : Result<>();
}

/// A stopped cluster cannot be asked for its ring, so the volumes show how many nodes it has.
Result<> check_stopped_nodes(const ChartArguments& arguments) {
  const std::string claim = fmt::format("data-{}-{}", arguments.stateful_set, arguments.replicas);
  KR_TRY(const nlohmann::json found, get_resource("api/v1", "persistentvolumeclaims/" + claim));
  if (found.is_null()) return {};
  return fail(Code::kConflict,
              "{} nodes would leave out the one with the volume claim {}; set node.replicas to the number of nodes "
              "that were stopped, or delete the claim if its node was drained",
              arguments.replicas, claim);
}

/// An answer of the cluster is required only if pods would stop, so that an upgrade can repair one that is down.
Result<> check_scale_down(const ChartArguments& arguments, const nlohmann::json& set) {
  if (!set.contains("spec")) return {};
  const int running = set["spec"].value("replicas", 0);
  if (running == 0 && arguments.replicas > 0) return check_stopped_nodes(arguments);
  if (arguments.replicas >= running) return {};

  KR_TRY(auto status, StatusSession(arguments.host).status());
  const health::RingStatus ring = status.newest_ring();
  for (int number = running - 1; number >= arguments.replicas; --number) {
    const std::string pod = fmt::format("{}-{}", arguments.stateful_set, number);
    for (auto& member : ring.nodes)
      if (member.label == pod && member.state != "dead")
        return fail(Code::kConflict,
                    "going from {0} to {1} nodes would stop {2}, which is still in the ring; keep node.replicas={0}, "
                    "and drain it first with node.draining=1",
                    running, arguments.replicas, pod);
  }
  auto& repair = status.repair;
  if (ring.epoch != 0 &&
      (!ring.settled || repair.shards_satisfied != status.shards_to_repair() || repair.copies_left > 0))
    return fail(Code::kConflict,
                "shards or blobs are still moving; run `kraken repair` in a node's pod, then try again");
  return {};
}

}  // namespace

Outcome check_chart(const ChartArguments& arguments) {
  const auto warn = [](const auto& loaded) {
    for (const std::string& text : loaded.warnings) fmt::print(stderr, "kraken: warning: {}\n", text);
  };
  const auto agent = config::load_agent(service_options(kAgentFile));
  if (!agent) return bad_configuration(agent.error(), "agent.config");
  warn(*agent);
  if (arguments.replicas > 0) {
    const auto node = config::load_node(service_options(kNodeFile));
    if (!node) return bad_configuration(node.error(), "node.config");
    warn(*node);
  }
  const auto set = get_resource("apis/apps/v1", "statefulsets/" + arguments.stateful_set);
  if (!set) return failure(set.error());
  if (arguments.replicas > 0)
    if (const auto rolls = check_pods(arguments, !set->is_null()); !rolls) return failure(rolls.error());
  const auto safe = check_scale_down(arguments, *set);
  return safe ? kExitOk : failure(safe.error(), "cannot change the number of nodes");
}

}  // namespace kraken::tools
