#include "src/net/pki_files.h"

#include <algorithm>

#include "src/base/file.h"
#include "src/net/x509.h"

namespace kraken::net {
namespace {

std::filesystem::path key_beside(std::filesystem::path certificate) { return certificate.replace_extension(".key"); }

}  // namespace

Result<TlsFiles> read_pair(const std::filesystem::path& certificate) {
  TlsFiles pair;
  KR_TRY(pair.certificate, PemFile::read(certificate));
  KR_TRY(pair.key, PemFile::read(key_beside(certificate)));
  return pair;
}

Result<> write_pair(const std::filesystem::path& certificate, const Issued& pair, unsigned certificate_mode) {
  KR_CHECK(file::make_folders(certificate.parent_path()));
  KR_CHECK(file::replace(key_beside(certificate), pair.key, 0600));
  return file::replace(certificate, pair.certificate, certificate_mode);
}

bool is_pair_of(const TlsFiles& pair, const CertificateRequest& request) {
  const auto facts = read_certificates(pair.certificate);
  return facts && facts->front().identity.ends_with(fmt::format("/{}/{}", request.role, request.label)) &&
         is_key_of(pair.key, {}, pair.certificate).value_or(false);
}

bool fulfils(const TlsFiles& pair, const CertificateRequest& request, const PemFile& ca, WallTime at) {
  return is_pair_of(pair, request) && why_not_trusted(pair.certificate, {ca}, false, at).empty() &&
         std::ranges::all_of(request.hosts,
                             [&](const std::string& host) { return names_host(pair.certificate, host); });
}

}  // namespace kraken::net
