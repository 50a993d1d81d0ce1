#include "tools/deploy/pki.h"

#include "src/base/file.h"
#include "src/base/rng.h"
#include "src/net/pki_files.h"
#include "src/registry/auth/htpasswd.h"

namespace kraken::tools::deploy {
namespace {

namespace fs = std::filesystem;

constexpr std::chrono::days kRenewBefore{30};

Result<> write_issued(const fs::path& certificate, const Result<net::Issued>& issued) {
  KR_CHECK(issued);
  return net::write_pair(certificate, *issued, 0644);
}

}  // namespace

std::string random_secret() { return random_hex(24); }

Result<> ensure_pki(const fs::path& pki) {
  const WallTime now = system_clock().wall();
  if (!fs::exists(pki / "ca.crt")) {
    if (fs::exists(pki / "agents-ca"))
      return fail(Code::kNotFound, "{} has lost its ca.crt; copy it from a node", pki.string());
    KR_CHECK(write_issued(pki / "ca.crt", net::make_authority("kraken", "", net::kAuthorityLifetime, now)));
  }
  KR_TRY(const net::TlsFiles ca, net::read_pair(pki / "ca.crt"));
  if (const fs::path path = pki / "agents-ca/agents-ca.crt"; !fs::exists(path))
    KR_CHECK(write_issued(path, net::make_agents_authority(ca, net::kAuthorityLifetime, now)));
  if (!fs::exists(pki / "users")) {
    const std::string password = random_secret();
    KR_TRY(const std::string line, access::line_of("admin", password));
    KR_CHECK(file::replace(pki / "admin.password", password + "\n", 0600));
    KR_CHECK(file::replace(pki / "users", line + "\n", 0600));
  }
  KR_CHECK(ensure_certificate(pki, {.role = "client", .label = "admin", .hosts = {}}, pki / "admin"));
  return {};
}

Result<bool> ensure_certificate(const fs::path& pki, net::CertificateRequest request, const fs::path& out) {
  KR_TRY(const net::TlsFiles ca, net::read_pair(pki / "ca.crt"));
  request.lifetime = net::kLeafLifetime;
  const fs::path path = out / (request.role == "client" ? "client.cert" : request.role + ".crt");
  const net::TlsFiles present = net::read_pair(path).value_or(net::TlsFiles{});
  const bool issues = !net::fulfils(present, request, ca.certificate, system_clock().wall() + kRenewBefore);
  if (issues) KR_CHECK(write_issued(path, net::issue(ca, request, system_clock().wall())));
  std::vector<fs::path> shared{"ca.crt"};
  if (request.role == "node")
    shared.insert(shared.end(), {"agents-ca/agents-ca.crt", "agents-ca/agents-ca.key", "users"});
  for (const fs::path& name : shared) {
    KR_TRY(const net::PemFile source, net::PemFile::read(pki / name));
    if (net::PemFile::read(out / name.filename()).value_or(net::PemFile{}).text != source.text)
      KR_CHECK(file::replace(out / name.filename(), source.text, name.extension() == ".crt" ? 0644 : 0600));
  }
  return issues;
}

}  // namespace kraken::tools::deploy
