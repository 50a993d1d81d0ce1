#pragma once
// A MariaDB server of the tests: the one that the environment names, or one of Debian's mariadb-server-core in a
// temporary folder, on a free port of 127.0.0.1. It ends with this process, however that ends.
//   KRAKEN_TEST_MYSQL='user:password@tcp(host:3306)/database'
// The database must have no rows in its table `tags`, which is removed again.

#include <sys/types.h>

#include <memory>
#include <string>
#include <vector>

#include "storage/backend/sql/sql_mysql.h"
#include "tests/unit/src/net/tls_server.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::backend::test {

class MysqlServer {
 public:
  /// Started once for this process.
  static MysqlServer& shared();
  /// An own one, whatever the environment names.
  MysqlServer();
  ~MysqlServer();
  MysqlServer(const MysqlServer&) = delete;
  MysqlServer& operator=(const MysqlServer&) = delete;

  /// As the configuration has it, with a login that needs its password.
  const std::string& connection_string() const { return connection_string_; }
  config::MysqlServer settings() const { return config::parse_mysql_server(connection_string_).value(); }
  OpenSql open() const;
  /// One statement, on a connection of its own.
  std::vector<SqlClient::Row> say(const std::string& statement) const;
  /// Without the table.
  void empty() const { say("DROP TABLE tags"); }

  // An own server's.
  std::string certificate() const { return folder_.path() / "certificate.pem"; }
  void set_read_only(bool is_on) const;
  void signal(int number) const;
  void start();
  void stop();

 private:
  explicit MysqlServer(std::string foreign);

  const kraken::test::TemporaryFolder folder_;
  std::uint16_t port_ = 0;
  std::string connection_string_;
  pid_t process_ = -1;
};

}  // namespace kraken::backend::test
