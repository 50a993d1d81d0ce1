// kraken cert revoke

#include "src/base/time_text.h"
#include "src/net/identity.h"
#include "src/net/x509.h"
#include "tools/access/rights.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

struct RevokeArguments {
  std::string host;
  std::string what;
  bool list = false;
  bool unknown = false;

  void declare(Options& options) {
    options.add(
        "what", what, arg::kText,
        "A certificate file, or user:NAME, agent:NAME or node:LABEL for all certificates issued so far to that name");
    options.add("--list", list, "List revocations").excludes("what");
    options.add("--unknown", unknown, "Accept a name that the cluster does not know").needs("what");
    options.host(host);
    options.output();
    options.refuse_if([this] { return !list && what.empty(); }, "what is required");
  }
};

struct Revocation {
  api::Permissions::Certificate certificate;
  std::string description;
};

Result<Revocation> revocation_of(const std::string& what) {
  for (const auto& [prefix, role] :
       {std::pair("user:", "client"), {"client:", "client"}, {"agent:", "agent"}, {"node:", "node"}})
    if (what.starts_with(prefix))
      return Revocation{{.name = fmt::format("{}/{}", role, what.substr(what.find(':') + 1))},
                        "all certificates issued so far to " + what};

  const auto file = net::PemFile::read(what);
  if (!file)
    return fail(Code::kInvalidArgument, "{}; specify a certificate file, user:NAME, agent:NAME or node:LABEL",
                file.error().detail);
  KR_TRY(const auto chain, net::read_certificates(*file));
  const net::CertificateFacts& certificate = chain.front();
  if (certificate.is_authority && certificate.subject == certificate.issuer)
    return fail(Code::kInvalidArgument, "{} is a root CA; remove it from ca.crt on every host instead", what);
  Revocation revocation{{.key = certificate.key}, "the key of " + what};
  if (const auto identity = net::Identity::parse(certificate.identity))  // for the audit log
    revocation.certificate.name = identity->role + "/" + identity->label;
  return revocation;
}

Outcome list_revocations(const std::string& host) {
  const auto revoked = AdminSession(host).call(api::kPermissions.revocations());
  if (!revoked) return failure(revoked.error(), "cert revoke");
  Rows rows{{"REVOKED", "IF ISSUED BY"}};
  for (const auto& [name, time] : revoked->names)
    rows.push_back({name, format_time(from_unix_seconds(time), TimeForm::kRfc3339)});
  for (const auto& key : revoked->keys) rows.push_back({"key " + key, "any time"});
  return value_of(*revoked, format_table(rows));
}

Outcome run_revoke(const RevokeArguments& arguments) {
  if (arguments.list) return list_revocations(arguments.host);
  auto revocation = revocation_of(arguments.what);
  if (!revocation) return refused(revocation.error());
  revocation->certificate.unknown = arguments.unknown;
  return change_rights(arguments.host, api::kPermissions.revoke_certificate(revocation->certificate),
                       "Revoked " + revocation->description);
}

}  // namespace

Commands cert_revoke_commands() {
  return {command<run_revoke, RevokeArguments>(
      "cert revoke", "Revoke certificates, including on open connections",
      "Examples:\n  kraken cert revoke agent:app1\n  kraken cert revoke pki/ci/client.cert\n\n"
      "Requires authentication to be enabled. An agent's name stays revoked until its certificates have\n"
      "expired. Other revocations are permanent; issue a new certificate to restore access.")};
}

}  // namespace kraken::tools
