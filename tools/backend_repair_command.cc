// kraken repair --backend: what the cluster has and its backends lack is written there.

#include <cstdio>
#include <nlohmann/json.hpp>
#include <thread>

#include "tools/asked.h"
#include "tools/blob_repair.h"
#include "tools/caller.h"

namespace kraken::tools {
namespace {

constexpr Duration kPause = std::chrono::milliseconds(500);

Result<nlohmann::json> ask(Caller& caller, const Target& target, http::Method method, std::string path) {
  http::ClientRequest request;
  request.method = method;
  request.host = target.host;
  request.port = target.port;
  request.target = std::move(path);
  KR_TRY(const Reply reply, caller.call(std::move(request)));
  if (reply.status != 200) return std::unexpected(error_of(reply, "repair"));
  auto status = nlohmann::json::parse(reply.body, nullptr, false);
  if (!status.is_object())
    return fail(Code::kProtocol, "the server is not a kraken node; check the address and port in --host");
  return status;
}

}  // namespace

int repair_backends(const std::string& host, bool dry_run, Output output) {
  Caller caller;
  const auto target = find_asked(caller, host);
  if (!target) return refused(target.error());
  auto status =
      ask(caller, *target, http::Method::kPost, fmt::format("/repair/backends{}", dry_run ? "?dry_run=1" : ""));
  while (status && status->value("running", false)) {
    const std::string job = status->value("job", "");
    const MonotonicTime until = system_clock().monotonic() + std::chrono::minutes(1);
    do {
      std::this_thread::sleep_for(kPause);
      status = ask(caller, *target, http::Method::kGet, "/repair/backends");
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
