#pragma once
// Databases as Go's drivers are told of them, which is how stock Kraken's configuration names them:
//
//   user:password@tcp(host:3306)/database?parseTime=True      MySQL and MariaDB
//   /var/lib/kraken/tags.db                                   SQLite
//
// Every text gives a value or an error. No error repeats any of the text: a password may stand anywhere in it.
// Threads: pure functions.

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/clock.h"
#include "src/base/error.h"

namespace kraken::config {

struct MysqlServer {
  enum class Tls : std::uint8_t {
    kIfOffered,   // whoever the server is
    kVerified,    // tls=true
    kUnverified,  // tls=skip-verify
    kNone,        // tls=false
  };
  std::string user = {};
  std::string password = {};
  std::string host = "127.0.0.1";
  std::uint16_t port = 3306;
  std::string socket = {};  // a file, instead of host and port
  std::string database = {};
  Tls tls = Tls::kIfOffered;
  bool clear_password = false;  // allowCleartextPasswords: the server may ask for the password itself
  bool plaintext = false;       // the entry's: it may also do so without verified TLS
  // Of silence; 0: as the backend has it.
  Duration timeout{};  // until there is a connection
  Duration read_timeout{};
  Duration write_timeout{};
};

/// What is left out is as in Go's driver, but for TLS. Its other parameters mean nothing here.
Result<MysqlServer> parse_mysql_server(std::string_view text);

/// The file, or the URI if it is one, without what only Go's driver understands.
std::string sqlite_file(std::string_view text);

}  // namespace kraken::config
