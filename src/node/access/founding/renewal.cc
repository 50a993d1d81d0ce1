#include "src/node/access/founding/renewal.h"

#include <algorithm>
#include <set>
#include <utility>

#include "config/load.h"
#include "config/registry_name.h"
#include "src/base/log.h"
#include "src/net/dial.h"
#include "src/net/file_pool.h"
#include "src/net/pki_files.h"
#include "src/net/x509.h"

namespace kraken::access {
namespace {

bool needs_renewal(const net::TlsFiles& own, const net::CertificateRequest& wanted, const net::PemFile& ca,
                   WallTime now) {
  const auto facts = net::read_certificates(own.certificate);
  const auto ca_facts = net::read_certificates(ca);
  if (!facts || !ca_facts || !net::fulfils(own, wanted, ca, now)) return true;
  const net::CertificateFacts& present = facts->front();
  const bool has_other_names = present.hosts.size() != wanted.hosts.size() + 1;  // with config::kNodesName
  // No certificate outlives the CA.
  return has_other_names || (present.until - now < net::kLeafLifetime / 3 && present.until < ca_facts->front().until);
}

Result<> issue_into(const std::filesystem::path& path, const ClusterKeys& keys, const net::CertificateRequest& wanted,
                    WallTime now) {
  KR_TRY(const net::Issued issued, net::issue(keys.signer(), wanted, now));
  KR_CHECK(net::write_pair(path, issued, 0600));
  log::info("tls.issued", "file={} names={}", path.string(), fmt::join(wanted.hosts, ","));
  return {};
}

}  // namespace

Renewal::Renewal(const config::NodeConfig& config, std::string label)
    : directory_(config),
      label_(std::move(label)),
      bound_host_(config.node.host),
      registry_names_(config.registry.names) {
  for (const config::Member& member : config::members(config).value_or(std::vector<config::Member>()))
    if (member.label == label_) member_host_ = member.host;
}

void Renewal::set_registry_names(std::vector<std::string> names) {
  const std::scoped_lock lock(mutex_);
  registry_names_ = std::move(names);
}

std::vector<std::string> Renewal::names(const config::HostIdentity& host) const {
  std::vector<std::string> given{member_host_, bound_host_, host.hostname, "localhost", "127.0.0.1", "::1"};
  for (const std::string& name : registry_names_) {
    const auto parts = net::parse_host_port(name);
    given.push_back(parts ? parts->host : name);
  }
  // Then the configuration does not say at which addresses clients arrive.
  if (config::is_every_address(bound_host_) || !config::is_address(member_host_)) given.append_range(host.addresses);

  std::set<std::string> usable;
  for (const std::string& text : given) {
    const std::string name = config::plain_host(text);
    const bool is_usable = config::is_address(name) ? !config::is_every_address(name) && !name.starts_with("fe80:")
                                                    : !name.contains(':') && config::check_registry_name(name);
    if (is_usable && name != config::kNodesName) usable.insert(name);
  }
  return {usable.begin(), usable.end()};
}

Result<> Renewal::run(WallTime now, const config::HostIdentity& host) {
  const std::scoped_lock lock(mutex_);
  KR_TRY(const ClusterKeys keys, directory_.read());
  const net::PemFile ca = keys.signer().certificate;
  const std::filesystem::path path = directory_.path() / "node.crt";
  const net::TlsFiles own = net::read_pair(path).value_or(net::TlsFiles{});
  net::CertificateRequest wanted{.role = "node", .label = label_, .hosts = names(host), .lifetime = net::kLeafLifetime};
  if (!needs_renewal(own, wanted, ca, now)) return {};

  // A directory that was copied from another node has that node's key.
  if (net::is_pair_of(own, wanted)) wanted.key = own.key.text;
  const Result<> issued = issue_into(path, keys, wanted, now);
  if (issued || wanted.key.empty() || !net::why_not_trusted(own.certificate, {ca}, false, now).empty()) return issued;
  log::warn("tls.not_renewed", "what=\"keeping the present certificate\" error=\"{}\"", issued.error().detail);
  return {};
}

void Renewal::refresh() {
  if (const auto done = run(); !done) log::error("tls.not_renewed", "error=\"{}\"", done.error().detail);
}

net::Worker Renewal::watch(net::FilePool& pool) {
  return {.name = "certificates.renewal",
          .step = [this, &pool] { return pool.run([this] { return run(); }); },
          .every = std::chrono::minutes(1),
          .on_failure = {log::Level::kError, "tls.not_renewed"}};
}

}  // namespace kraken::access
