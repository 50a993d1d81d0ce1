#include "src/deploy/pki.h"

#include <algorithm>

#include "src/access/htpasswd.h"
#include "src/base/file.h"
#include "src/base/hex.h"
#include "src/base/rng.h"
#include "src/net/x509.h"

namespace kraken::tools::deploy {
namespace {

namespace fs = std::filesystem;

constexpr std::chrono::days kCaLifetime{3650};
constexpr std::chrono::days kLeafLifetime{365};
constexpr std::chrono::days kRenewBefore{30};

Result<net::TlsFiles> read_ca(const fs::path& pki) {
  net::TlsFiles ca;
  KR_TRY(ca.certificate, net::PemFile::read(pki / "ca.crt"));
  KR_TRY(ca.key, net::PemFile::read(pki / "ca.key"));
  return ca;
}

/// The certificate is written last, so its presence means that the pair is complete.
Result<> write_pair(const fs::path& certificate, const Result<net::Issued>& issued) {
  KR_CHECK(issued);
  KR_CHECK(file::make_folders(certificate.parent_path()));
  KR_CHECK(file::replace(fs::path(certificate).replace_extension(".key"), issued->key, 0600));
  return file::replace(certificate, issued->certificate);
}

bool is_current(const fs::path& path, const net::CertificateRequest& request, const net::PemFile& ca) {
  const auto certificate = net::PemFile::read(path);
  const auto key = net::PemFile::read(fs::path(path).replace_extension(".key"));
  if (!certificate || !key || !net::is_key_of(*key, {}, *certificate).value_or(false)) return false;
  const auto facts = net::read_certificates(*certificate);
  return facts && facts->front().identity.ends_with(fmt::format("/{}/{}", request.role, request.label)) &&
         net::why_not_trusted(*certificate, {ca}, false, system_clock().wall() + kRenewBefore).empty() &&
         std::ranges::all_of(request.hosts,
                             [&](const std::string& host) { return net::names_host(*certificate, host); });
}

}  // namespace

std::string random_secret() {
  std::string bytes(24, '\0');
  random_bytes(std::as_writable_bytes(std::span(bytes)));
  return to_hex(bytes);
}

Result<> ensure_pki(const fs::path& pki) {
  const WallTime now = system_clock().wall();
  if (!fs::exists(pki / "ca.crt")) {
    if (fs::exists(pki / "agents-ca"))
      return fail(Code::kNotFound, "{} has lost its ca.crt; copy it from a node", pki.string());
    KR_CHECK(write_pair(pki / "ca.crt", net::make_authority("kraken", "", kCaLifetime, now)));
  }
  KR_TRY(const net::TlsFiles ca, read_ca(pki));
  if (const fs::path path = pki / "agents-ca/agents-ca.crt"; !fs::exists(path))
    KR_CHECK(write_pair(path, net::make_agents_authority(ca, kCaLifetime, now)));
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
  KR_TRY(const net::TlsFiles ca, read_ca(pki));
  request.lifetime = kLeafLifetime;
  const fs::path path = out / (request.role == "client" ? "client.cert" : request.role + ".crt");
  const bool issues = !is_current(path, request, ca.certificate);
  if (issues) KR_CHECK(write_pair(path, net::issue(ca, request, system_clock().wall())));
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
