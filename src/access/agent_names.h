#pragma once
// Which agents have a certificate that lives: as long as one does, no other host gets its name. Threads: any loop.

#include <string>

#include "src/access/shared_rows.h"
#include "src/base/clock.h"

namespace kraken::access {

class AgentNames {
 public:
  /// `rows` outlives it.
  explicit AgentNames(SharedRows& rows) : rows_(rows) {}

  /// The name of the row that reserves `name`.
  static std::string row_of(const std::string& name);

  struct Holder {
    std::string key;  // SHA-256 of its public key, hexadecimal
    WallTime until;   // the end of its certificate
  };
  struct Seen {
    std::optional<Holder> holder;  // none that lives
    std::uint64_t revision = 0;    // of what was read
  };
  net::Task<Seen> look(std::string name, WallTime now);
  /// kConflict: another host came first since `look`.
  net::Task<void> take(std::string name, Holder holder, std::uint64_t revision);
  /// Revokes the certificate of a holder that is being replaced.
  net::Task<void> revoke(Holder holder);
  /// Removes the names and key revocations whose certificates have expired.
  net::Task<void> forget(WallTime now);

 private:
  SharedRows& rows_;
};

}  // namespace kraken::access
