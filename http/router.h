#pragma once
// Router: which handler answers a method and path.
//
// A pattern is a path whose segments are literal, `<x>` (captures one segment) or `<x...>` (captures one or more; at
// most one per pattern): "/v2/<name...>/blobs/<digest>". The raw path is split at '/' first, then each segment is
// percent-decoded, and once more if it still holds an escape (stock: facts §1.0), so that an encoded slash never
// splits. `<x...>` is its decoded segments joined by '/'. What a capture may hold ("..", NUL) is the handler's business.
// Of several patterns that match, the one with more literal segments wins, then the earlier one.
// Threads: built by one, then constant.

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "http/exchange.h"
#include "http/headers.h"
#include "http/need.h"

namespace kraken::http {

using Handler = std::function<net::Task<void>(Exchange&)>;
using Wrapper = std::function<Handler(Handler, Need)>;
/// The captures of a raw path, or none if it is not the route's.
using PathParser = std::function<std::optional<std::vector<std::string>>(std::string_view)>;

class Router {
 public:
  Router();
  Router(Router&&) noexcept;
  Router& operator=(Router&&) noexcept;
  ~Router();

  /// GET does not answer HEAD unless it is added too. REQUIRES: pattern begins with '/', same method and pattern once.
  void add(Method method, std::string pattern, Need need, Handler handler);
  /// For paths that no pattern can express; `pattern` only names the route. It is tried after all others.
  void add(Method method, std::string pattern, Need need, PathParser parser, Handler handler);
  /// For servers without a guard.
  void add(Method method, std::string pattern, Handler handler) { add(method, std::move(pattern), Need{}, std::move(handler)); }
  /// All routes of `other` too, behind the ones that are here.
  void merge(const Router& other);
  /// Replaces each handler that was added so far by what `wrapper` makes of it.
  void wrap(const Wrapper& wrapper);

  struct Match {
    const Handler* handler = nullptr;   // null: see the rest
    Need need = {};                     // of that handler's route
    std::vector<std::string> params;
    std::string allow;                  // not empty: the path is known, the method is not (405), these are allowed
    std::string error;                  // not empty: 400, "param digest is required" or "path unescape ..."
    std::string_view pattern;           // of the route that matched
  };
  /// No handler, no allow and no error: 404.
  Match find(Method method, std::string_view raw_path) const;

  struct Entry {
    Method method;
    std::string_view pattern;
    Need need;
  };
  std::vector<Entry> entries() const;

 private:
  struct Route;
  std::vector<std::shared_ptr<const Route>> routes_;
};

}  // namespace kraken::http
