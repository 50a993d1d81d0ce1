// kraken repair --backend: what the cluster has and its backends lack is written there.

#include <cstdio>
#include <nlohmann/json.hpp>
#include <thread>

#include "tools/admin_session.h"
#include "tools/cluster/blob_repair.h"

namespace kraken::tools {
namespace {

constexpr Duration kPause = std::chrono::milliseconds(500);

}  // namespace

int repair_backends(const std::string& host, bool dry_run, Output output) {
  const AdminSession cluster(host);
  if (const auto connected = cluster.connect(); !connected) return refused(connected.error());
  auto status = cluster.call(api::kRepair.start_backends({dry_run ? "1" : api::Text()}));
  while (status && status->value("running", false)) {
    const std::string job = status->value("job", "");
    const MonotonicTime until = system_clock().monotonic() + std::chrono::minutes(1);
    do {
      std::this_thread::sleep_for(kPause);
      status = cluster.call(api::kRepair.backends());
    } while (!status && !job.empty() && system_clock().monotonic() < until);
    if (!job.empty() && (!status || status->value("job", "") != job))
      status = fail(Code::kUnavailable, "the node is unreachable or has restarted; see `kraken job show {}`", job);
  }
  if (!status) return report(status.error(), "repair");
  if (output == Output::kJson) {
    fmt::print("{}\n", status->dump(2));
  } else {
    const auto number = [&](const char* key) { return status->value(key, std::uint64_t{0}); };
    fmt::print("{} blobs compared: {} are missing\n{} tags compared: {} are missing\n", number("blobs"),
               number("blobs_lost"), number("tags"), number("tags_missing"));
    const bool lacks = number("blobs_lost") + number("tags_missing") > 0;
    if (lacks)
      fmt::print("{}\n", dry_run ? "Nothing was changed." : "Write-back is queued; follow it with `kraken task ls`.");
  }
  const std::string error = status->value("error", "");
  return error.empty() ? kExitOk : report(Error{Code::kUnavailable, error}, "repair");
}

}  // namespace kraken::tools
