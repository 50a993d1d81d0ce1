#pragma once
// What the handlers of the origin's API share. Private to src/node/servers/origin.

#include <memory>
#include <string>
#include <string_view>

#include "http/exchange.h"
#include "http/router.h"
#include "src/node/blobs/service.h"
#include "src/core/digest.h"
#include "src/node/servers/origin/routes.h"

namespace kraken::origin {

using Shared = std::shared_ptr<const Context>;

/// A capture as a digest; the error is stock's text: "parse digest: invalid sha256: expected 64 characters, got 2 from "zz"".
Result<Digest> digest_of(const http::Exchange& exchange, std::size_t param);
Result<> check_namespace(const http::Exchange& exchange, std::size_t param);

/// As whom a request under this namespace reads: as its repository, where a repository reads only what it has. kNotFound: it is none.
Result<std::optional<Repository>> reader_of(const Context& context, const std::string& name);

/// A route that the registry port does not have is refused there with 403.
void add_route(http::Router& router, const http::Route& route, http::Handler handler);

void add_upload_routes(http::Router& router, Shared context);

}  // namespace kraken::origin
