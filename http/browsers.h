#pragma once
// The first two rules of every port: a web page gets nothing from the address or the saved login of the browser that
// shows it. Threads: any.

#include <functional>

#include "config/host_list.h"
#include "http/own_names.h"
#include "http/rules.h"

namespace kraken::http {

struct OwnNamePolicy {
  const OwnNames& names;  // outlives the rule
  config::HostList trusted_proxies;
  /// Whether the request would be allowed for its address alone. Credentials count only if a later rule verifies them.
  std::function<bool(const Operation&)> goes_by_address;
};

/// Refuses a request that another site has made. Other sites may link to the routes that `is_page` accepts.
Rule cross_site_rule(std::function<bool(const Route&)> is_page = nullptr);
/// Refuses a request that goes by its address under a foreign name.
Rule own_name_rule(OwnNamePolicy policy);

}  // namespace kraken::http
