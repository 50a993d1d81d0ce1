#pragma once
// What a plan must keep true across entries. Threads: a pure function.

#include "src/node/policy/kind.h"
#include "src/node/policy/snapshot.h"

namespace kraken::policy {

/// The most webhooks that one repository may have. Each push has a task for each of them.
inline constexpr std::size_t kWebhooksOfRepositoryMax = 32;

/// Empty unless the subject of a rule or a membership seems not to exist. That is no error, because it may be created
/// later, or log in with a certificate or an issuer's token.
std::string warning_about(const std::string& subject, const Snapshot& snapshot, const Author& author);

/// Checks what is new in `after`, and returns warnings about it. Neither names an entry that the author may not see.
Result<Names> check_consistency(const Snapshot& before, const Snapshot& after, const Author& author);

}  // namespace kraken::policy
