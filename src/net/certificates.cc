#include "src/net/certificates.h"

#include <algorithm>
#include <utility>

#include "src/base/human.h"
#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/net/file_pool.h"
#include "src/net/workers.h"
#include "src/net/x509.h"

namespace kraken::net {
namespace {

using Days = std::chrono::duration<double, std::ratio<86400>>;

constexpr Duration kLookEvery = std::chrono::seconds(10);
constexpr Days kWarnAtMost{30};

Result<TlsFiles> read_end(const config::Tls::End& end, const std::vector<PemFile>& authorities) {
  TlsFiles files;
  KR_TRY(files.certificate, PemFile::read(end.cert.path));
  KR_TRY(files.key, PemFile::read(end.key.path));
  KR_TRY(files.passphrase, PemFile::read(end.passphrase.path));
  files.authorities = authorities;
  return files;
}

bool has_files(const config::Tls& tls) {
  return !tls.cas.empty() || !tls.server.cert.path.empty() || !tls.client.cert.path.empty();
}

}  // namespace

std::string about_its_end(WallTime from, WallTime until, WallTime now) {
  const Days left = until - now;
  if (left.count() <= 0) return fmt::format("expired {:.0f} days ago", -left.count());
  if (left > std::min(kWarnAtMost, Days(until - from) / 3)) return {};
  return fmt::format("expires in {:.0f} days", left.count());
}

config::Tls cluster_files(config::Tls tls, const std::string& role) {
  const auto has_identity = [](const std::string& path) {
    const auto facts = read_certificates(PemFile::read(path).value_or(PemFile{}));
    return facts && !facts->front().identity.empty();
  };
  if (role == "node" && !tls.dir.empty() && !tls.server.cert.path.empty() && !has_identity(tls.server.cert.path) &&
      has_identity(tls.dir + "/node.crt"))
    tls.server = {.disabled = tls.server.disabled, .cert = {}, .key = {}, .passphrase = {}};
  return tls.with_files_of(role);
}

Certificates::Certificates(config::Tls tls, config::Tls::End external)
    : tls_(std::move(tls)), external_(std::move(external)) {}

Result<Certificates::Files> Certificates::read() const {
  std::vector<PemFile> authorities;
  for (const std::string& path : tls_.cas) {
    KR_TRY(PemFile authority, PemFile::read(path));
    authorities.push_back(std::move(authority));
  }
  Files files;
  KR_TRY(files.server, read_end(tls_.server, authorities));
  KR_TRY(files.client, read_end(tls_.client, authorities));
  KR_TRY(files.external, read_end(external_, {}));
  if (!tls_.dir.empty()) files.agents_ca = PemFile::read(tls_.dir + "/agents-ca.crt").value_or(PemFile{});
  return files;
}

Result<std::shared_ptr<Certificates>> Certificates::open(const config::Tls& tls, const std::string& role) {
  const config::Tls own = cluster_files(tls, role);
  const bool has_external = !tls.server.cert.path.empty() && tls.server.cert.path != own.server.cert.path;
  std::shared_ptr<Certificates> out(new Certificates(own, has_external ? tls.server : config::Tls::End{}));
  if (!has_files(out->tls_)) return out;
  if (const auto looked = out->look(); !looked) {
    if (!tls.server.disabled) return std::unexpected(Error(looked.error()).within("tls"));
    log::error("tls.off", "what=\"all connections are unencrypted\" error=\"{}\"", looked.error().detail);
  }
  return out;
}

Result<std::shared_ptr<Certificates>> Certificates::in_memory(const TlsFiles& files) {
  std::shared_ptr<Certificates> out(new Certificates(config::Tls{}, config::Tls::End{}));
  KR_TRY(out->server_, TlsServer::make(files));
  out->files_ = files;
  return out;
}

void Certificates::refresh() {
  if (!has_files(tls_)) return;
  if (const auto looked = look(); !looked)
    log::error("tls.not_read", "what=\"keeping the previous TLS configuration\" error=\"{}\"", looked.error().detail);
}

/// An error is told once.
Result<> Certificates::look() {
  const auto files = read();
  const std::scoped_lock lock(mutex_);
  measure();
  if (files && *files == seen_) return {};
  seen_ = files.value_or(Files{});
  const Result<> taken = files ? take(*files) : Result<>(std::unexpected(files.error()));
  measure();
  const std::string before = std::exchange(error_, taken ? "" : taken.error().detail);
  return error_ == before ? Result<>() : taken;
}

/// REQUIRES: mutex_ is held.
Result<> Certificates::take(const Files& files) {
  std::shared_ptr<const TlsClient> client;
  std::shared_ptr<const TlsClient> agent_client;
  if (!tls_.client.disabled) {
    // Whoever has a folder of the cluster's own trusts its authority alone.
    KR_TRY(client, TlsClient::make(files.client, tls_.dir.empty(), tls_.name, trust_));
    KR_TRY(agent_client, TlsClient::make(files.client, tls_.dir.empty(), tls_.name, trust_, Servers::kNamedOrAgents));
  }
  if (!files.server.certificate.path.empty()) {
    KR_TRY(const auto facts, read_certificates(files.server.certificate));
    KR_TRY(auto peer_client, TlsClient::make(files.server, false, "", trust_, Servers::kNamedOrAgents));
    KR_TRY(server_, TlsServer::make(files.server, trust_, files.external));
    in_use_ = {{"server", facts.front()}};
    if (const auto external = read_certificates(files.external.certificate)) in_use_["external"] = external->front();
    if (const auto agents_ca = read_certificates(files.agents_ca)) in_use_["agents_ca"] = agents_ca->front();
    for (const PemFile& file : files.server.authorities)
      for (const CertificateFacts& ca : read_certificates(file).value_or(std::vector<CertificateFacts>()))
        if (ca.until > in_use_["ca"].until) in_use_["ca"] = ca;
    peer_client_ = std::move(peer_client);
    files_ = files.server;
    until_ = facts.front().until;
    identity_ = facts.front().identity;
    days_left_ = &metrics::gauge("tls_cert_expiry_days", "Days until this process's TLS certificate expires",
                                 {{"cert", "server"}});
    log::info("tls.certificate", "file={} sha256={} days_left={:.0f}", files.server.certificate.path,
              facts.front().fingerprint, Days(until_ - system_clock().wall()).count());
  }
  client_ = std::move(client);
  agent_client_ = std::move(agent_client);
  trust_->set_authorities(files.server.authorities);
  return {};
}

std::map<std::string, CertificateFacts> Certificates::in_use() const {
  const std::scoped_lock lock(mutex_);
  return in_use_;
}

void Certificates::measure() const {
  for (const auto& [name, facts] : in_use_)
    metrics::gauge("kraken_cert_not_after_timestamp_seconds",
                   "Expiry of a certificate or CA in use, in seconds since the Unix epoch", {{"cert", name}})
        .set(in_seconds(facts.until.time_since_epoch()));
  if (days_left_ != nullptr) days_left_->set(Days(until_ - system_clock().wall()).count());
}

Worker Certificates::watch(FilePool& pool) {
  return {.name = "certificates",
          .step = blocking_step(pool, [this] { refresh(); }),
          .every = has_files(tls_) ? kLookEvery : Worker::kNever};
}

std::shared_ptr<const TlsServer> Certificates::server() const {
  const std::scoped_lock lock(mutex_);
  return server_;
}

std::shared_ptr<const TlsClient> Certificates::client(Servers servers) const {
  const std::scoped_lock lock(mutex_);
  return servers == Servers::kNamed ? client_ : agent_client_;
}

std::shared_ptr<const TlsClient> Certificates::peer_client() const {
  const std::scoped_lock lock(mutex_);
  return peer_client_;
}

std::string Certificates::identity() const {
  const std::scoped_lock lock(mutex_);
  return identity_;
}

TlsFiles Certificates::files() const {
  const std::scoped_lock lock(mutex_);
  return files_;
}

Result<Certificates::Root> Certificates::root() const {
  const TlsFiles own = files();
  KR_TRY(const std::string text, root_of(own.certificate, own.authorities, system_clock().wall()));
  KR_TRY(const auto facts, read_certificates({.path = "ca.crt", .text = text}));
  return Root{.text = text, .fingerprint = facts.front().fingerprint};
}

bool Certificates::takes_plain() const {
  const std::scoped_lock lock(mutex_);
  return tls_.server.disabled || server_ == nullptr;
}

std::string Certificates::problem() const {
  const std::scoped_lock lock(mutex_);
  if (!error_.empty()) return fmt::format("tls: {}", error_);
  if (server_ == nullptr) return {};
  const auto expiry = [this](const char* name) {
    const auto found = in_use_.find(name);
    return found == in_use_.end() ? "" : about_its_end(found->second.from, found->second.until, system_clock().wall());
  };
  if (const std::string end = expiry("external"); !end.empty())
    return fmt::format("the certificate {} {}; renew it with its CA", external_.cert.path, end);
  if (const std::string end = expiry("server"); !end.empty())
    return fmt::format("the certificate {} {}; renew it with `kraken cert issue --replace`", tls_.server.cert.path,
                       end);
  if (const std::string end = expiry("agents_ca"); !end.empty())
    return fmt::format("the agents' CA {}; renew it with `kraken cert issue agents-ca --replace`", end);
  if (const std::string end = expiry("ca"); !end.empty()) return fmt::format("the CA {}; see docs/guides/tls.md", end);
  return {};
}

}  // namespace kraken::net
