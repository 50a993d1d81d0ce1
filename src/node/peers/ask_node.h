#pragma once
// How a node asks another one's admin port. Threads: any loop. What is passed outlives the call.

#include <string>

#include "http/headers.h"
#include "src/api/route.h"
#include "src/net/task.h"
#include "src/node/blobs/forward.h"

namespace kraken::admin {

/// A request for that node's port at `address`, or for who passes it on. Nothing in it takes longer than `patience`,
/// and the connection a second.
http::ClientRequest request_for(const std::string& label, const ring::Address& address, std::string target,
                                Duration patience);

inline constexpr Duration kNodeTimeout = std::chrono::seconds(5);

/// The body of its response. Any status but 200 is an error.
net::Task<std::string> fetch_from_node(http::Client& client, ring::Addresses addresses, std::string label,
                                       api::Request call, Duration timeout = kNodeTimeout);

template <class T>
net::Task<T> ask_node(http::Client& client, ring::Addresses addresses, std::string label, api::Call<T> call,
                      Duration timeout = kNodeTimeout) {
  KR_CO_TRY(const auto body, co_await fetch_from_node(client, std::move(addresses), label, std::move(call), timeout));
  auto message = parse_message<T>(body);
  if (!message)
    co_return fail(Code::kProtocol, "node {} returned an invalid response: {}", label, message.error().detail);
  co_return message;
}

}  // namespace kraken::admin
