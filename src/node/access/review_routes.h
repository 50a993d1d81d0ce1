#pragma once
// A node's side of review.h.

#include <functional>

#include "http/router.h"
#include "src/core/names.h"
#include "src/node/access/gate.h"

namespace kraken::access {

/// Whether a repository holds only what its upstream gives to everybody.
using IsPublic = std::function<net::Task<bool>(Repository)>;

/// `gate` and `certificates` outlive the router.
void add_review_routes(http::Router& router, Gate& gate, const net::Certificates& certificates, IsPublic is_public);

}  // namespace kraken::access
