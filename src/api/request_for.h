#pragma once
// Requests to routes that have no types, because Uber Kraken or the OCI defines them. Threads: a pure function.

#include <utility>
#include <vector>

#include "src/api/route.h"

namespace kraken::api {

/// Each parameter fills the path's capture of its name, or else goes into the query.
inline Request request_for(const Route& route,
                           const std::vector<std::pair<std::string_view, std::string>>& parameters) {
  Request request(route);
  for (const auto& [name, value] : parameters) request.set(name, value);
  return request;
}

}  // namespace kraken::api
