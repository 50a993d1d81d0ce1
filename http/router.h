#pragma once
// Router: which handler answers a method and path.
//
// A pattern is a path whose segments are literal, `<x>` (captures one segment) or `<x...>` (captures one or more; at
// most one per pattern): "/v2/<name...>/blobs/<digest>". The raw path is split at '/' first, then each segment is
// percent-decoded, and once more if it still holds an escape (stock: facts §1.0), so that an encoded slash never
// splits. `<x...>` is its decoded segments joined by '/'. What a capture may hold ("..", NUL) is the handler's business.
// Of several patterns that match, the one with more literal segments wins, then the one that requires more query
// parameters, then the earlier one.
// Threads: built by one, then constant.

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "http/exchange.h"
#include "http/headers.h"

namespace kraken::http {

using Handler = std::function<net::Task<void>(Exchange&)>;
using Wrapper = std::function<Handler(Handler, const Route&)>;
/// The captures of a raw path, or none if it is not the route's.
using PathParser = std::function<std::optional<std::vector<std::string>>(std::string_view)>;

class Router {
 public:
  /// `parser` is for paths that no pattern can express; such a route is tried after all others.
  /// REQUIRES: no other route has the same method, path and query on one of its ports.
  void add(const Route& route, Handler handler, PathParser parser = nullptr);
  /// For servers without rules.
  void add(Method method, std::string_view pattern, Handler handler);
  /// The routes of these ports, which become their only ones.
  Router on(Ports ports) const;
  /// Replaces each handler that was added so far by what `wrapper` makes of it.
  void wrap(const Wrapper& wrapper);

  struct Match {
    const Handler* handler = nullptr;   // null: see the rest
    Route route = kNoRoute;             // without a handler, only its `api` is set
    std::vector<std::string> params;
    std::string allow;                  // not empty: the path is known, the method is not (405), these are allowed
    std::string error;                  // not empty: 400, "param digest is required" or "path unescape ..."
  };
  /// No handler, no allow and no error: 404.
  Match find(Method method, std::string_view raw_path, std::string_view query = {}) const;

  std::vector<Route> routes() const;

 private:
  struct Entry;
  std::vector<std::shared_ptr<const Entry>> entries_;
};

}  // namespace kraken::http
