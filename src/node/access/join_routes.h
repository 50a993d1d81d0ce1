#pragma once
// /join: where agents get their certificates, and operators the tokens for it. docs/formats has no page of it: both
// sides are ours, and fields that one does not know are passed over.

#include "http/router.h"
#include "src/node/access/joining.h"

namespace kraken::access {

/// GET /join: by which authority this cluster is known. POST /join: a certificate for who may have one.
/// GET, POST /join/tokens, DELETE /join/tokens/<id>: the tokens. `joining` outlives the router.
void add_join_routes(http::Router& router, Joining& joining, bool has_guard);

}  // namespace kraken::access
