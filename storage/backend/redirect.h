#pragma once
// Redirects of a service that is read. Each is followed if egress_policy.h allows it, never from https to http, and at
// most five in a row. Threads: any loop.

#include <memory>

#include "config/host_list.h"
#include "http/client.h"
#include "http/url.h"

namespace kraken::backend {

/// What is used at addresses that a service names.
struct Elsewhere {
  std::shared_ptr<const net::TlsClient> tls = nullptr;  // for every https; it shows no certificate of ours
  config::HostList allowed = {};                        // also from the internet into a private network
};

bool is_redirect(const http::ClientResponse& answer);

http::Url url_of(const http::ClientRequest& request);

/// Points `request` at a URL that the service at `from` named. If that is another server, the request loses its
/// Authorization header and client certificate.
net::Task<void> retarget(const http::Client& client, std::string from, http::ClientRequest& request, http::Url to,
                         Elsewhere elsewhere);

/// Follows `answer`, the response to `request`, if it is a redirect. `request` ends as the last one that was sent.
/// REQUIRES: its body can be sent again.
net::Task<http::ClientResponse> follow(http::Client& client, http::ClientRequest& request, http::ClientResponse answer,
                                       Elsewhere elsewhere);

}  // namespace kraken::backend
