#pragma once
// Addresses of other services, as settings write them: [scheme://]host[:port][/path]. Nothing is looked up.
// Threads: pure functions.

#include <string_view>

#include "src/base/error.h"

namespace kraken::config {

/// Whether a user name or password stands before the host. Such an address must never be printed.
bool has_user_part(std::string_view address);

/// Of a web service: the scheme, if there is one, is http or https. The error does not repeat the address.
Result<> check_web_address(std::string_view address);
/// Exactly host:port. The error does not repeat the address.
Result<> check_host_and_port(std::string_view address);

/// Whether what is sent there crosses a network unencrypted. `uses_tls` applies to an address without a scheme.
bool is_plaintext(std::string_view address, bool uses_tls);

}  // namespace kraken::config
