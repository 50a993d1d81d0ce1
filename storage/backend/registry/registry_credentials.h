#pragma once
// A registry's credentials: fixed, in a file, or from a Docker credential helper. Threads: any loop.

#include <string>

#include "src/net/file_pool.h"
#include "storage/backend/renewed.h"

namespace kraken::backend {

class RegistryCredentials {
 public:
  struct Value {
    std::string username = {};
    std::string password = {};
    std::string identity_token = {};  // an OAuth 2 refresh token, instead of the other two
    bool empty() const { return username.empty() && identity_token.empty(); }
    std::string basic() const;
    friend bool operator==(const Value&, const Value&) = default;
  };
  struct Source {
    Value fixed = {};
    std::string password_file = {};  // read for every login
    std::string helper = {};         // the program's name after "docker-credential-"
    std::string server = {};         // as the helper knows the registry
    bool empty() const { return fixed.empty() && helper.empty(); }
  };

  RegistryCredentials(Source source, net::FilePool& files) : source_(std::move(source)), files_(files) {}

  net::Task<Value> get();
  /// Makes the next `get` run the helper again.
  void reject(const Value& value) { from_helper_.drop(value); }

 private:
  net::Task<Lasting<Value>> run_helper() const;

  const Source source_;
  net::FilePool& files_;
  Renewed<Value> from_helper_{[this] { return run_helper(); }, system_clock()};
};

}  // namespace kraken::backend
