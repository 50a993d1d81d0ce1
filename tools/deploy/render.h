#pragma once
// Writes everything that the deployment scripts carry to hosts:
//
//   pki/                     credentials (pki.h), which cannot be generated again
//   names                    all names that the registry has had; read, then extended
//   node/HOST/, agent/HOST/  files/ for /etc/kraken, their SHA256SUMS, and `settings` for scripts/host.sh
//   node.yaml, agent.yaml    the generated settings alone, against which NODE_CONFIG and AGENT_CONFIG are checked
//   package/                 the Debian package as an OCI layout; kraken.deb links to it
//   goal.json, site.sh       the site for `rollout next` and for the scripts
//   nginx.conf               an optional load balancer

#include <filesystem>

#include "tools/deploy/goal.h"
#include "tools/deploy/site.h"

namespace kraken::tools::deploy {

/// `packages` is the default of PACKAGE_DIR. Without either, only configuration is written. Blocks.
Result<Goal> render(const Site& site, const std::filesystem::path& packages, const std::filesystem::path& out);

}  // namespace kraken::tools::deploy
