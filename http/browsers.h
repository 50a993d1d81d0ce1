#pragma once
// The first rule of every port: a web page gets nothing from the address or the saved login of the browser that shows
// it. Threads: any.

#include <functional>

#include "config/host_list.h"
#include "http/own_names.h"
#include "http/rules.h"

namespace kraken::http {

struct BrowserPolicy {
  const OwnNames& names;  // outlives the rule
  config::HostList trusted_proxies;
  /// Whether the request would be allowed for its address alone. Credentials count only if a later rule verifies them.
  std::function<bool(const Operation&)> goes_by_address;
  /// The routes that other sites may link to. Null: none.
  std::function<bool(const Route&)> is_page = nullptr;
};

/// kDenied for a request that another site has made, and for one that goes by its address under a foreign name.
Result<> check_browser(const Operation& operation, const BrowserPolicy& policy);
Rule browser_rule(BrowserPolicy policy);

}  // namespace kraken::http
