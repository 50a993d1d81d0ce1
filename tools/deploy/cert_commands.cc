// kraken cert init | ensure: credentials for containers, which have no shell to script `cert ca` and `cert issue`.

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "src/base/file.h"
#include "tools/command.h"
#include "tools/deploy/pki.h"
#include "tools/run/kubernetes.h"
#include "tools/run/signals.h"

namespace kraken::tools {
namespace {

struct PkiArguments {
  std::string dir = "pki";
  std::string secret;
  net::CertificateRequest request;
  std::string out;
  bool watch = false;
};

/// Needs only the permission to create secrets, and never replaces one.
Result<> create_kubernetes_secret(const std::filesystem::path& pki, const std::string& name) {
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
  fmt::print("{} secret {}\n", reply.status == 201 ? "Created the" : "Kept the existing", name);
  return {};
}

int init_pki(const PkiArguments& arguments) {
  auto done = deploy::ensure_pki(arguments.dir);
  if (done && !arguments.secret.empty()) done = create_kubernetes_secret(arguments.dir, arguments.secret);
  if (!done) return report(done.error(), "cert init");
  if (arguments.secret.empty()) fmt::print("The CA and the administrator's credentials are in {}\n", arguments.dir);
  return kExitOk;
}

int keep_certificate(const PkiArguments& arguments) {
  if (arguments.watch) block_stop_signals();
  do {
    const auto issued = deploy::ensure_certificate(arguments.dir, arguments.request, arguments.out);
    if (!issued) return report(issued.error(), "cert ensure");
    if (*issued) fmt::print("Issued a certificate for {} in {}\n", arguments.request.label, arguments.out);
    flush_output();
  } while (arguments.watch && !stops_within(std::chrono::minutes(1)));
  return kExitOk;
}

}  // namespace

void add_cert_automation(CLI::App& cert, Invocation& invocation) {
  auto arguments = std::make_shared<PkiArguments>();
  CLI::App* init = add_command(cert, "init", "Create the CAs and a first administrator, unless they exist");
  init->add_option("--kubernetes-secret", arguments->secret,
                   "Also store them in this Secret in the pod's namespace, unless it exists");
  init->footer("Example:\n  kraken cert init --dir pki");
  init->callback([&invocation, arguments] { invocation.run = [arguments] { return init_pki(*arguments); }; });

  CLI::App* ensure =
      add_command(cert, "ensure", "Issue a certificate if it is missing, lacks a host or expires within 30 days");
  ensure->add_option("role", arguments->request.role, "Certificate type")
      ->required()
      ->check(CLI::IsMember({"node", "agent", "client"}));
  ensure->add_option("--label", arguments->request.label, "Set the identity: a node label, agent name or client name")
      ->required();
  ensure->add_option("--host", arguments->request.hosts, "Add a DNS name or IP address to the certificate (repeatable)")
      ->allow_extra_args(false);
  ensure->add_option("--out", arguments->out, "Keep the files in this directory")->type_name("DIR")->required();
  ensure->add_flag("--watch", arguments->watch, "Repeat every minute until stopped");
  ensure->footer("Example:\n  kraken cert ensure node --label origin0 --host 10.0.0.1 --out /etc/kraken/tls");
  ensure->callback([&invocation, arguments] {
    if (arguments->request.role == "node" && arguments->request.hosts.empty()) throw CLI::RequiredError("--host");
    invocation.run = [arguments] { return keep_certificate(*arguments); };
  });
  for (CLI::App* command : {init, ensure})
    command->add_option("--dir", arguments->dir, "Use this directory for the cluster's credentials")
        ->capture_default_str();
}

}  // namespace kraken::tools
