#pragma once
// A request for something that lives on another node, sent there as it is, and its answer sent back. One hop; where this node does not
// reach the other, two, by way of a third that reaches both (ring::Address::by_way), and never three. Bodies stream both ways.
// Threads: the exchange's loop.

#include <string>

#include "http/client.h"
#include "http/exchange.h"
#include "http/router.h"
#include "src/core/ring/current.h"

namespace kraken::peers {

inline constexpr const char* kForwardedHeader = "Kraken-Forwarded";
inline constexpr const char* kByWayHeader = "Kraken-By-Way";  // the receiver is the third: it sends the request on, itself or to nobody

/// The request came from another node: answer it here or refuse it.
bool was_forwarded(const http::RequestHead& head);

/// kUnavailable: the node could not be reached, nothing was answered yet and the body was not read. After the answer began an
/// error ends the connection (Exchange). REQUIRES: !was_forwarded.
net::Task<void> forward(http::Exchange& exchange, http::Client& client, ring::Address address);

/// What a third node is asked for in place of `target` of the node `label`; routes below.
std::string passed_on(const std::string& label, const std::string& target);

/// /via/<label>/...: the rest, asked of that node, for those that do not reach it. `addresses`: of the same role as this router's.
void add_passing_on(http::Router& router, const http::Route& route, http::Client& client, ring::Addresses addresses);

}  // namespace kraken::peers
