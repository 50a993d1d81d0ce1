// kraken repair --backend: what the cluster has and its backends lack is written there.

#include <thread>

#include "src/base/json_fields.h"
#include "tools/admin_session.h"
#include "tools/cluster/blob_repair.h"

namespace kraken::tools {
namespace {

constexpr Duration kPause = std::chrono::milliseconds(500);

struct BackendRepairState {
  bool running = false;
  std::string job{}, error{};
  std::uint64_t blobs = 0, blobs_lost = 0, tags = 0, tags_missing = 0;
  RawJson whole{};  // The node's response is passed on as the command's JSON.
  void fields(this auto& s, auto each) { KR_SPARSE(running, job, error, blobs, blobs_lost, tags, tags_missing) }
};

Result<BackendRepairState> backend_repair_state(const AdminSession& cluster, api::Request request) {
  KR_TRY(std::string text, cluster.text(std::move(request)));
  auto state = parse_message<BackendRepairState>(text);
  if (!state) return std::unexpected(client::not_a_node());
  state->whole.text = std::move(text);
  return state;
}

}  // namespace

Outcome repair_backends(const BlobRepairArguments& arguments) {
  const AdminSession cluster(arguments.host);
  if (const auto connected = cluster.connect(); !connected) return refused(connected.error());
  auto state = backend_repair_state(cluster, api::kRepair.start_backends({arguments.dry_run ? "1" : api::Text()}));
  while (state && state->running) {
    const std::string job = state->job;
    const MonotonicTime until = system_clock().monotonic() + std::chrono::minutes(1);
    do {
      std::this_thread::sleep_for(kPause);
      state = backend_repair_state(cluster, api::kRepair.backends());
    } while (!state && !job.empty() && system_clock().monotonic() < until);
    if (!job.empty() && (!state || state->job != job))
      state = fail(Code::kUnavailable, "the node is unreachable or has restarted; see `kraken job show {}`", job);
  }
  if (!state) return failure(state.error(), "repair");
  std::string text = fmt::format("{} blobs compared: {} are missing\n{} tags compared: {} are missing\n", state->blobs,
                                 state->blobs_lost, state->tags, state->tags_missing);
  if (state->blobs_lost + state->tags_missing > 0)
    text += arguments.dry_run ? "Nothing was changed.\n" : "Write-back is queued; follow it with `kraken task ls`.\n";
  Value compared = value_of(state->whole, text);
  if (state->error.empty()) return compared;
  return failure({Code::kUnavailable, state->error}, "repair").after(compared);
}

}  // namespace kraken::tools
