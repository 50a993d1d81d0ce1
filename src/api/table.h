#pragma once
// All declared routes. Threads: any.

#include <vector>

#include "http/router.h"

namespace kraken::api {

const std::vector<http::Route>& route_table();

/// The part of `router` that a server on these ports has. REQUIRES: its routes are in the table.
http::Router routes_on(const http::Router& router, http::Ports ports);

}  // namespace kraken::api
