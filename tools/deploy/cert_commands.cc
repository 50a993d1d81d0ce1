// kraken cert init | ensure: credentials for containers, which have no shell to script `cert ca` and `cert issue`.

#include <nlohmann/json.hpp>

#include "src/base/file.h"
#include "tools/command.h"
#include "tools/deploy/pki.h"
#include "tools/run/kubernetes.h"
#include "tools/run/signals.h"

namespace kraken::tools {
namespace {

struct InitPkiArguments {
  std::string dir = "pki";
  std::string secret;

  void declare(Options& options) {
    options.add("--kubernetes-secret", secret, arg::text("NAME"),
                "Also store them in this Secret in the pod's namespace, unless it exists");
    options.add("--dir", dir, arg::kDirectory, "Use this directory for the cluster's credentials").shows_default();
  }
};

struct EnsureArguments {
  std::string dir = "pki";
  net::CertificateRequest request;
  std::string out;
  bool watch = false;

  void declare(Options& options) {
    options.add("role", request.role, arg::choice("TEXT", "node,agent,client"), "Certificate type").required();
    options
        .add("--label", request.label, arg::text("LABEL"), "Set the identity: a node label, agent name or client name")
        .required();
    options.add("--host", request.hosts, arg::kHost, "Add a DNS name or IP address to the certificate (repeatable)")
        .one_at_a_time();
    options.add("--out", out, arg::kDirectory, "Keep the files in this directory").required();
    options.add("--watch", watch, "Repeat every minute until stopped");
    options.add("--dir", dir, arg::kDirectory, "Use this directory for the cluster's credentials").shows_default();
    options.refuse_if([this] { return request.role == "node" && request.hosts.empty(); }, "--host is required");
  }
};

/// Needs only the permission to create secrets, and never replaces one.
Result<> create_kubernetes_secret(const std::filesystem::path& pki, const std::string& name, Printer& out) {
  constexpr std::uint64_t kBytesMax = 1 << 20;
  nlohmann::json secret{{"apiVersion", "v1"}, {"kind", "Secret"}, {"metadata", {{"name", name}}}};
  secret["stringData"]["join.secret"] = deploy::random_secret();
  secret["stringData"]["id"] = deploy::random_secret().substr(0, 16);
  for (const char* path :
       {"ca.crt", "ca.key", "agents-ca/agents-ca.crt", "agents-ca/agents-ca.key", "users", "admin.password"}) {
    KR_TRY(secret["stringData"][(pki / path).filename().string()], file::read_all(pki / path, kBytesMax));
  }
  KR_TRY(const Reply reply, call_kubernetes("api/v1", "secrets", secret.dump()));
  if (reply.status != 201 && reply.status != 409) return std::unexpected(error_of(reply, "secret " + name));
  out.print("{} secret {}\n", reply.status == 201 ? "Created the" : "Kept the existing", name);
  return {};
}

Outcome init_pki(const InitPkiArguments& arguments, Printer& out) {
  auto done = deploy::ensure_pki(arguments.dir);
  if (done && !arguments.secret.empty()) done = create_kubernetes_secret(arguments.dir, arguments.secret, out);
  if (!done) return failure(done.error(), "cert init");
  if (arguments.secret.empty()) out.print("The CA and the administrator's credentials are in {}\n", arguments.dir);
  return kExitOk;
}

Outcome keep_certificate(const EnsureArguments& arguments, Printer& out) {
  if (arguments.watch) block_stop_signals();
  do {
    const auto issued = deploy::ensure_certificate(arguments.dir, arguments.request, arguments.out);
    if (!issued) return failure(issued.error(), "cert ensure");
    if (*issued) out.print("Issued a certificate for {} in {}\n", arguments.request.label, arguments.out);
    flush_output();
  } while (arguments.watch && !stops_within(std::chrono::minutes(1)));
  return kExitOk;
}

}  // namespace

Commands cert_automation_commands() {
  return {
      command<init_pki, InitPkiArguments>("cert init", "Create the CAs and a first administrator, unless they exist",
                                          "Example:\n  kraken cert init --dir pki"),
      command<keep_certificate, EnsureArguments>(
          "cert ensure", "Issue a certificate if it is missing, lacks a host or expires within 30 days",
          "Example:\n"
          "  kraken cert ensure node --label origin0 --host 10.0.0.1 --out /etc/kraken/tls")};
}

}  // namespace kraken::tools
