#pragma once
// /token: where clients fetch what they show with each request, as docker's registries have it.

#include <memory>

#include "http/router.h"
#include "src/node/access/gate.h"

namespace kraken::access {

void add_token_route(http::Router& router, Gate& gate);

/// The response of /token. `form` is the body of a POST. `agent` is as in Source.
net::Task<http::Answer> issue_token(Gate& gate, const http::RequestHead& head, std::string form,
                                    std::string agent = {});

}  // namespace kraken::access
