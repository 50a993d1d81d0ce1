#pragma once
// Which agents have a certificate that lives: as long as one does, no other host gets its name. Threads: any loop.

#include <string>

#include "src/base/clock.h"
#include "src/node/metadata/settings.h"

namespace kraken::access {

struct NameHolder {
  std::string key;  // SHA-256 of its public key, hexadecimal
  WallTime until;   // the end of its certificate
};

class AgentNames {
 public:
  static constexpr Duration kEnrolledLifetime = std::chrono::days(7);

  explicit AgentNames(metadata::Settings settings) : settings_(settings) {}

  /// The slash at its end, which no host's name has, keeps "app1" from finding "app10".
  static auto row_of(const std::string& name) { return metadata::kAgentNames.of(name + "/"); }

  using Holder = NameHolder;
  struct Reservation {
    std::optional<Holder> holder;  // none that lives
    std::uint64_t revision = 0;    // of what was read
  };
  net::Task<Reservation> look(std::string name, WallTime now);
  /// kConflict: another host came first since `look`.
  net::Task<void> take(std::string name, Holder holder, std::uint64_t revision);
  /// Revokes the certificate of a holder that is being replaced.
  net::Task<void> revoke(Holder holder);
  /// The row that says when the revocation of `name` may end, and its value for the holder in `reservation`.
  static auto expiry_row_of(const std::string& name) { return metadata::kRevocationEnds.of(name + "/"); }
  static std::string expiry_of(const metadata::Setting& reservation, WallTime now);
  /// Removes revocations whose certificates have expired, and names `grace` later. Renewing an expired certificate
  /// needs its name, which a revocation frees. `lifetime_max`: of all agent certificates; zero if unknown.
  net::Task<void> forget(WallTime now, Duration grace, Duration lifetime_max);

 private:
  net::Task<void> forget_revoked_names(WallTime now, Duration lifetime_max);

  metadata::Settings settings_;
};

}  // namespace kraken::access
