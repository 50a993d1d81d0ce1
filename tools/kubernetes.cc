#include "tools/kubernetes.h"

#include <nlohmann/json.hpp>
#include <thread>

#include "config/values.h"
#include "src/base/file.h"

namespace kraken::tools {

Result<Reply> call_kubernetes(const std::string& group, const std::string& resource, std::string body) {
  const std::filesystem::path account = "/var/run/secrets/kubernetes.io/serviceaccount";
  const char* const host = std::getenv("KUBERNETES_SERVICE_HOST");
  const char* const port = std::getenv("KUBERNETES_SERVICE_PORT");
  if (host == nullptr || port == nullptr)
    return fail(Code::kInvalidArgument, "this command must run in a Kubernetes pod");
  KR_TRY(const std::string token, file::read_all(account / "token", 1 << 20));
  KR_TRY(const std::string space, file::read_all(account / "namespace", 1024));
  KR_TRY(const std::uint64_t port_number, config::parse_integer(port));
  net::TlsFiles trusted;
  KR_TRY(trusted.authorities.emplace_back(), net::PemFile::read(account / "ca.crt"));
  KR_TRY(const auto tls, net::TlsClient::make(trusted, false, ""));
  return Caller().call({.method = body.empty() ? http::Method::kGet : http::Method::kPost,
                        .host = host,
                        .port = static_cast<std::uint16_t>(port_number),
                        .tls = tls,
                        .target = fmt::format("/{}/namespaces/{}/{}", group, space, resource),
                        .headers = {{"Authorization", "Bearer " + token}, {"Content-Type", "application/json"}},
                        .body = std::move(body)});
}

Result<> wait_for_daemon_set(const std::string& name, Duration timeout) {
  const MonotonicTime end = system_clock().monotonic() + timeout;
  for (;;) {
    KR_TRY(const Reply reply, call_kubernetes("apis/apps/v1", "daemonsets/" + name));
    const auto set = nlohmann::json::parse(reply.body, nullptr, false);
    if (reply.status != 200 || !set.contains("status")) return std::unexpected(error_of(reply, name));
    const int missing = set["status"].value("desiredNumberScheduled", 0) - set["status"].value("numberReady", 0);
    if (missing <= 0 && set["status"].contains("observedGeneration")) return {};
    if (system_clock().monotonic() > end)
      return fail(Code::kDeadlineExceeded, "{} pods of {} are not ready; see their logs", missing, name);
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

}  // namespace kraken::tools
