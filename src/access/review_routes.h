#pragma once
// A node's side of review.h.

#include "http/router.h"
#include "src/access/gate.h"

namespace kraken::access {

/// `gate` and `certificates` outlive the router.
void add_review_routes(http::Router& router, Gate& gate, const net::Certificates& certificates);

}  // namespace kraken::access
