#pragma once
// The caller of a request, as the policy sees whoever changes it. Threads: any.

#include "src/node/access/gate.h"
#include "src/node/policy/kind.h"

namespace kraken::access {

/// `gate` is null without authentication. Both outlive the result.
policy::Author author_of(const Gate* gate, const http::Operation& operation);

}  // namespace kraken::access
