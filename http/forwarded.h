#pragma once
// Requests that came through a reverse proxy. Threads: pure functions.

#include <optional>
#include <string>

#include "config/host_list.h"
#include "http/headers.h"

namespace kraken::http {

/// Whether the request has any of the headers that proxies add.
bool is_proxied(const Headers& headers);

/// The last address in X-Forwarded-For that is not a trusted proxy; the client can forge those before it. None if
/// `peer` is not a trusted proxy, or reports no valid address.
std::optional<std::string> forwarded_client(const Headers& headers, const std::string& peer,
                                            const config::HostList& proxies);

/// The last value of a header such as X-Forwarded-Proto, which is that of the nearest proxy.
std::string last_forwarded(const Headers& headers, std::string_view name);

/// An upload's Location as an absolute URL, for the clients that need one. The node that the client connected to sets
/// it.
inline constexpr const char* kUploadUrlHeader = "Docker-Upload-Location";
/// The URL of `path` on the server that the client connected to, which may be a trusted proxy.
std::string client_url(const Operation& request, std::string_view path);

}  // namespace kraken::http
