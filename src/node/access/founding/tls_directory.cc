#include "src/node/access/founding/tls_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cerrno>

#include "src/net/pki_files.h"
#include "src/net/x509.h"

namespace kraken::access {
namespace {

constexpr const char* kRootFile = "ca.crt";
constexpr const char* kAgentsCaFile = "agents-ca.crt";
constexpr unsigned kOwnerOnly = 0600;

Result<net::Issued> read_ca_pair(const std::filesystem::path& certificate) {
  KR_TRY(const net::TlsFiles pair, net::read_pair(certificate));
  KR_TRY(const bool fits, net::is_key_of(pair.key, {}, pair.certificate));
  if (!fits) return fail(Code::kInvalidArgument, "{} is not the key of {}", pair.key.path, pair.certificate.path);
  return net::Issued{.certificate = pair.certificate.text, .key = pair.key.text};
}

/// "" if the text has no certificate.
std::string first_fingerprint(const std::string& text) {
  const auto facts = net::read_certificates({.path = kRootFile, .text = text});
  return facts ? facts->front().fingerprint : "";
}

std::string text_or_nothing(const std::filesystem::path& path) {
  return net::PemFile::read(path).value_or(net::PemFile{}).text;
}

}  // namespace

Result<ClusterKeys> ClusterKeys::create(WallTime now) {
  ClusterKeys keys;
  KR_TRY(keys.root, net::make_authority("kraken", "", net::kAuthorityLifetime, now));
  KR_TRY(keys.agents, net::make_agents_authority(keys.signer(), net::kAuthorityLifetime, now));
  return keys;
}

net::TlsFiles ClusterKeys::signer() const {
  return {.certificate = {.path = kRootFile, .text = root.certificate},
          .key = {.path = "ca.key", .text = root.key},
          .passphrase = {},
          .authorities = {}};
}

TlsDirectory::TlsDirectory(const config::NodeConfig& config)
    : path_(config.tls.dir), record_(std::filesystem::path(config.metadata.path) / kRootFile) {}

Result<UniqueFd> TlsDirectory::lock() const {
  if (const auto made = file::make_folders(path_); !made)
    return fail(Code::kInvalidArgument,
                "{}; the node keeps its certificates beside metadata.path, so create it for the node's user",
                made.error().detail);
  KR_TRY(UniqueFd directory, file::open(path_, O_RDONLY | O_DIRECTORY));
  if (::flock(directory.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return fail_errno(errno, "lock " + path_.string());
    return fail(
        Code::kConflict,
        "{} is in use by another node; stop it, or give each node's metadata.path a parent directory of its own",
        path_.string());
  }
  if (::fchmod(directory.get(), 0700) != 0) return fail_errno(errno, "chmod " + path_.string());
  KR_CHECK(file::sync_folder(path_ / ".."));
  return directory;
}

Result<ClusterKeys> TlsDirectory::read() const {
  ClusterKeys keys;
  KR_TRY(keys.root, read_ca_pair(path_ / kRootFile));
  KR_TRY(keys.agents, read_ca_pair(path_ / kAgentsCaFile));
  return keys;
}

Result<> TlsDirectory::store(const ClusterKeys& keys) const {
  const std::string present = first_fingerprint(text_or_nothing(path_ / kRootFile));
  if (!present.empty() && present != first_fingerprint(keys.root.certificate))
    return fail(Code::kInvalidArgument, "{} has another CA than the cluster; move that directory away", path_.string());
  KR_CHECK(net::write_pair(path_ / kAgentsCaFile, keys.agents, kOwnerOnly));
  return net::write_pair(path_ / kRootFile, keys.root, kOwnerOnly);
}

Result<bool> TlsDirectory::had_authority() const {
  for (const std::filesystem::path& one : {record_, path_ / kRootFile}) {
    std::error_code ec;
    if (std::filesystem::exists(one, ec)) return true;
    if (ec) return fail_errno(ec.value(), one.string());
  }
  return false;
}

Result<> TlsDirectory::record_authority(const std::string& certificate) const {
  if (text_or_nothing(record_) == certificate) return {};
  return file::replace(record_, certificate, kOwnerOnly);
}

}  // namespace kraken::access
