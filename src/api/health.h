#pragma once
// GET /health and GET /readiness on the ports of Uber Kraken's roles.

#include <functional>

#include "http/router.h"
#include "src/base/error.h"

namespace kraken::api {

/// The error of `ready` is the body of a 503. Null: always ready.
void add_health(http::Router& router, std::function<Result<>()> ready);

}  // namespace kraken::api
