#pragma once

#include "config/backends/common.h"

namespace kraken::config {

/// Tags alone, as rows of a table.
struct SqlBackend {
  std::string dialect;       // mysql, which is MariaDB too, or sqlite3
  Secret connection_string;  // connection_string.h
  std::string username;      // in stock: whose login of its section `auth`
  std::string user;          // with `password` instead of the connection string's, as that section has them
  Secret password;
  std::string ca;  // file
  bool debug_logging = false;
  friend bool operator==(const SqlBackend&, const SqlBackend&) = default;
};

Fields fields(SqlBackend& sql);
BackendCheck check(SqlBackend& sql, const std::string& type);

}  // namespace kraken::config
