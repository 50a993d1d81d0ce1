#pragma once
// A CA and a node certificate, so that targets can sign their input and reach the code behind a signature check.

#include <cstdlib>
#include <filesystem>

#include "src/base/file.h"
#include "src/base/log.h"
#include "src/net/certificates.h"
#include "src/net/issue.h"
#include "src/net/signature.h"
#include "tests/fuzz/target.h"

namespace kraken::fuzz {

struct Pki {
  Pki() {
    log::change(log::Level::kError, log::Format::kConsole);
    require(::mkdtemp(directory.data()) != nullptr);
    const Duration year = std::chrono::days(365);
    const net::Issued ca = net::make_authority("fuzz", "", year, now).value();
    const net::TlsFiles signer{{"ca.crt", ca.certificate}, {"ca.key", ca.key}, {}, {}};
    const net::Issued own = net::issue(signer, {"node", "a", {"127.0.0.1"}, year}, now).value();
    require(file::replace(directory + "/ca.crt", ca.certificate) &&
            file::replace(directory + "/node.crt", own.certificate) && file::replace(directory + "/node.key", own.key));
    config::Tls tls;
    tls.dir = directory;
    node = net::Certificates::open(tls, "node").value();
    der = net::certificate_of(node->files()).value();
  }
  Pki(const Pki&) = delete;
  Pki& operator=(const Pki&) = delete;
  ~Pki() { std::filesystem::remove_all(directory); }

  std::string sign(std::string_view text) const { return net::sign(node->files(), text).value(); }

  const WallTime now = system_clock().wall();
  std::string directory = std::filesystem::temp_directory_path() / "kraken-fuzz-XXXXXX";
  std::shared_ptr<const net::Certificates> node;
  std::string der;  // the node's certificate
};

}  // namespace kraken::fuzz
