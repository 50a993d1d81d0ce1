#include "config/backends/sql.h"

#include <fmt/format.h>

#include "config/as.h"
#include "config/connection_string.h"
#include "config/host.h"

namespace kraken::config {

Fields fields(SqlBackend& sql) {
  return {
      {"dialect", as::text(sql.dialect), "`mysql`, also for MariaDB, or `sqlite3`."},
      {"connection_string", as::secret(sql.connection_string.text),
       "`USER:PASSWORD@tcp(HOST:PORT)/DATABASE`, or SQLite's file."},
      {"username", as::text(sql.username), "Selects credentials from Uber Kraken's `auth` section."},
      {"user", as::text(sql.user), "Replaces the user in `connection_string`."},
      {"password", as::secret(sql.password.text), "Password of `user`."},
      ca_field(sql.ca),
      {"debug_logging", as::flag(sql.debug_logging), "Log each statement."},
  };
}

BackendCheck check(SqlBackend& sql, const std::string&) {
  BackendCheck out{.name = "sql:" + sql.dialect, .wrong = {}};
  if (!sql.password.text.empty() && sql.user.empty()) out.wrong.emplace_back("of type sql has a password but no user");
  if (sql.password.text.empty() && !sql.user.empty())
    out.wrong.emplace_back("of type sql has a user but no password; name a user without one in `connection_string`");
  if (sql.connection_string.text.empty()) {
    out.wrong.emplace_back("of type sql requires `connection_string`");
  } else if (sql.dialect == "mysql") {
    const auto server = parse_mysql_server(sql.connection_string.text);
    if (!server) {
      out.wrong.push_back("has an invalid connection_string: " + server.error().detail);
      return out;
    }
    const std::string host =
        server->port == MysqlServer().port ? server->host : host_with_port(server->host, server->port);
    out.name = fmt::format("sql:mysql/{}/{}", host, server->database);
  } else if (sql.dialect == "sqlite3") {
    const std::string file = sqlite_file(sql.connection_string.text);
    out.name = "sql:sqlite3/" + file.substr(0, file.find('?'));
    if (file.contains(":memory:") || file.contains("mode=memory"))
      out.wrong.emplace_back("of type sql uses an in-memory database, which loses tags on restart; use a file");
  } else {
    out.wrong.push_back(fmt::format("has the unsupported sql dialect \"{}\"; use mysql or sqlite3", sql.dialect));
  }
  return out;
}

}  // namespace kraken::config
