#pragma once
// A node's rules for pull secrets and quotas. What is passed outlives them.

#include "http/rules.h"
#include "src/node/teams/pull_secrets.h"
#include "src/node/teams/quotas.h"

namespace kraken::teams {

/// Only an agent that checks its clients' pull secrets may use a repository that is private at its upstream.
http::Rule pull_secret_rule(PullSecrets& secrets, bool has_authentication);
/// Refuses an upload of a team at its quota before it starts. Manifests are checked where they commit.
http::Rule quota_rule(Quotas& quotas);
http::Rule push_counter(Activity& activity);

}  // namespace kraken::teams
