#pragma once
// Where a connection, and a password, may go when not the operator but a service named the place: a redirect, a token
// server. Without these rules an upstream could send us into our own network, or have our password sent anywhere.
// Threads: any.

#include <boost/asio/ip/address.hpp>
#include <string>
#include <string_view>

#include "config/host_list.h"
#include "http/client.h"

namespace kraken::backend {

/// Of this host, its link, a private network, or nobody in particular.
bool is_private(const boost::asio::ip::address& address);

/// `to` was named by a service at `from`: whoever is on the internet sends nobody into a private network or to this
/// host.
bool may_lead_to(const boost::asio::ip::address& from, const boost::asio::ip::address& to);

/// Whether both are hosts of one owner: the same, or below the same domain that can be registered.
bool is_same_site(std::string_view host, std::string_view other);

/// Limits a request, whose host was named by the service at `from`, to the addresses that it may dial. kDenied if there
/// is none. `allowed` may be private. Names that go through a proxy are not resolved here; its rules apply to them.
net::Task<void> restrict_egress(const http::Client& client, std::string from, http::ClientRequest& request,
                                config::HostList allowed = {});

}  // namespace kraken::backend
