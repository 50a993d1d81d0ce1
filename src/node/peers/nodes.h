#pragma once
// A node's transport to the other nodes. It sends a call to a label, on the port that the call's route names, and by
// way of a third node while the link is cut (relay.h). It knows no route. Threads: any loop.

#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "http/client.h"
#include "src/api/route.h"
#include "src/core/ring/current.h"
#include "src/net/task.h"

namespace kraken::peers {

struct Member {
  std::string label;
  std::string host;
  double weight = 100;
  bool leaves = false;  // the ring is without it, but it may still be needed, or run
};

/// Says who gets a call to all nodes.
struct Broadcast {
  Duration timeout{};                                    // zero: that of the route
  bool with_leaving = false;                             // also the nodes that were removed from the ring
  std::function<bool(const std::string& label)> only{};  // unset: all
  std::map<std::string, api::Request> instead{};         // by label: the same route with other parameters
};

template <class T>
struct Responses {
  std::vector<T> values;            // this node's is the first, unless it has failed
  std::vector<std::string> labels;  // of the values
  std::map<std::string, Error> errors;

  std::vector<std::string> unanswered() const {
    std::vector<std::string> all;
    for (const auto& [label, error] : errors) all.push_back(label + ": " + error.detail);
    return all;
  }
};

template <class T>
net::Task<T> ready(T value) {
  co_return value;
}

/// Reads a response that is no success. A body that cannot be read is left empty.
net::Task<http::Answer> read_failure(http::ClientResponse response);

/// A call may have happened although it failed. A node that does not respond gives kUnavailable, kClosed or
/// kDeadlineExceeded, and never kNotFound.
class Nodes {
 public:
  using Body = decltype(http::ClientRequest::body);

  struct Deps {
    std::string self;
    http::Client& client;                            // outlives this
    std::function<std::vector<Member>()> members{};  // includes this node
    ring::Addresses admin{}, origin{}, build_index{};
  };

  explicit Nodes(Deps deps) : deps_(std::move(deps)) {}
  virtual ~Nodes() = default;

  const std::string& self() const { return deps_.self; }
  std::vector<Member> members() const { return deps_.members(); }

  template <class T>
  net::Task<T> call(std::string label, api::Call<T> request) const {
    KR_CO_TRY(http::Answer answer, co_await fetch(label, std::move(request)));
    co_return api::read_response<T>(std::move(answer), "node " + label);
  }

  /// Calls all nodes at once. `own` gives this node's response.
  template <class T>
  net::Task<Responses<T>> call_all(api::Call<T> request, net::Task<T> own, Broadcast broadcast = {}) const {
    T own_value;
    KR_CO_TRY(auto answers,
              co_await fetch_all(std::move(request), store_in(own_value, std::move(own)), std::move(broadcast)));
    Responses<T> responses;
    for (auto& [label, answer] : answers) {
      Result<T> value = !answer           ? Result<T>(std::unexpected(answer.error()))
                        : label == self() ? Result<T>(std::exchange(own_value, T()))
                                          : api::read_response<T>(*std::move(answer), "node " + label);
      if (value) {
        responses.values.push_back(*std::move(value));
        responses.labels.push_back(label);
      } else {
        responses.errors.emplace(label, std::move(value).error());
      }
    }
    co_return responses;
  }

  /// Returns the head of a successful response, whose body the caller streams.
  net::Task<http::ClientResponse> open(std::string label, api::Request request) const;
  /// Does the same, and sends `body` in place of the request's. Tests override it to cut links.
  virtual net::Task<http::ClientResponse> send(std::string label, api::Request request, Body body) const;

 protected:
  /// Returns the whole of a successful response. Tests override it to stand in for the other nodes.
  virtual net::Task<http::Answer> fetch(std::string label, api::Request request) const;

 private:
  using Answers = std::vector<std::pair<std::string, Result<http::Answer>>>;  // by label

  template <class T>
  static net::Task<http::Answer> store_in(T& value, net::Task<T> making) {
    KR_CO_TRY(value, co_await std::move(making));
    co_return http::Answer();
  }

  net::Task<Answers> fetch_all(api::Request request, net::Task<http::Answer> own, Broadcast broadcast) const;
  std::optional<ring::Address> address_of(const std::string& label, http::Ports ports) const;
  bool is_down(const std::string& label) const;
  void note_outcome(const std::string& label, api::Pace pace, const Result<http::ClientResponse>& response) const;

  const Deps deps_;
  mutable std::mutex mutex_;
  // A node whose origin port was unreachable is not dialled there again for a moment, so that a push does not wait for
  // each of its blobs. A probe always dials, and its failure is not noted: a node that is about to listen must not cost
  // a push.
  mutable std::map<std::string, MonotonicTime> down_until_;
};

}  // namespace kraken::peers
