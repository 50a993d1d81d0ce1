#pragma once

#include "http/rules.h"

namespace kraken::hub {

/// Adapts a server's rules to the hub's clients: no rule sees a hub token, and refusals on the hub's routes get its
/// error codes.
http::Rules for_hub_clients(http::Rules rules);

}  // namespace kraken::hub
