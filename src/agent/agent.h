#pragma once
// The agent, which runs on each host that pulls images, and how the CLI reaches it. It serves a pull-only registry, the
// peer protocol, and Uber Kraken's agent API with /metrics, each on its own port.
// Threads: call everything from main, not on a loop.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "config/config.h"
#include "src/base/error.h"
#include "src/core/join_token.h"

namespace kraken::net {
class FilePool;
class Loops;
class Workers;
struct OwnAddressOptions;
}  // namespace kraken::net

namespace kraken::agent {

struct ClusterHosts;  // src/agent/cluster/cluster.h

/// Checks the local accounts and the certificate that the configuration names. The certificate may be missing until the
/// agent enrolls.
Result<> check_files(const config::AgentConfig& config);

/// How the agent finds its own addresses.
net::OwnAddressOptions address_options(const config::AgentConfig& config);

/// What lets the agent obtain a certificate from the cluster.
struct Enrollment {
  std::string node{};  // "host" or "host:port", asked before the configured nodes
  std::optional<JoinToken> token{};
  std::string shared_secret{};
};

/// False if the agent has no tls.dir, or a certificate that the cluster did not issue.
bool can_enroll(const config::AgentConfig& config);
/// Returns once tls.dir has a valid certificate. It asks silent nodes again for ten minutes. After kDenied or
/// kInvalidArgument, another attempt is in vain. REQUIRES: can_enroll.
Result<> enroll(const config::AgentConfig& config, const Enrollment& enrollment, net::Loops& loops,
                net::FilePool& pool);

class Agent {
 public:
  /// Opens its files; nothing listens yet. The agent uses `enrollment` again if its certificate cannot be renewed.
  static Result<std::unique_ptr<Agent>> open(config::AgentConfig config, net::Loops& loops, net::FilePool& pool,
                                             const Enrollment& enrollment = {});
  /// Opens an agent of a cluster at other addresses than the configured ones, for tests.
  static Result<std::unique_ptr<Agent>> open(config::AgentConfig config, ClusterHosts hosts, net::Loops& loops,
                                             net::FilePool& pool, const Enrollment& enrollment = {});
  virtual ~Agent() = default;

  /// Listens on the three ports, and starts the workers. A port of 0 in the configuration takes any.
  virtual Result<void> start() = 0;
  /// Takes over the options that reload (config/options.h). REQUIRES: between start and stop.
  virtual void reload(const config::AgentConfig& config) = 0;
  /// Looks at once whether the files of certificates have changed. REQUIRES: between start and stop.
  virtual void read_certificates() = 0;
  /// Keeps serving while pulls are running, up to agent.drain.
  virtual void finish_pulls() = 0;
  /// Drains up to http.drain, stops, and leaves the mark of a clean stop. Repeating it is harmless.
  virtual void stop() = 0;

  struct Ports {
    std::uint16_t registry = 0;
    std::uint16_t peer = 0;
    std::uint16_t server = 0;
  };
  virtual Ports ports() const = 0;
  virtual net::Workers& workers() = 0;
};

}  // namespace kraken::agent
