#include "storage/backend/sql/sql_mysql.h"

#include <errmsg.h>
#include <mysql.h>
#include <mysqld_error.h>

#include "config/host.h"

namespace kraken::backend {
namespace {

using Tls = config::MysqlServer::Tls;

constexpr Duration kConnectTimeout = std::chrono::seconds(2);
constexpr Duration kSilenceMax = std::chrono::seconds(10);
constexpr std::size_t kPacketBytesMax = 16 << 20;

// Ways to log in, by whether the server learns the password.
constexpr std::string_view kProofs = "mysql_native_password,client_ed25519";
constexpr std::string_view kToTrusted = ",caching_sha2_password,sha256_password";
constexpr std::string_view kInClear = ",mysql_clear_password,dialog";

/// Whatever the server's own settings are: each statement is kept at once, times are UTC as stock writes them, a value
/// that does not fit is an error, and nobody waits long for a lock.
constexpr std::string_view kSession =
    "SET autocommit = 1, time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES', innodb_lock_wait_timeout = 2";

constexpr std::string_view kCollation =
    "SELECT COLLATION_NAME FROM information_schema.COLUMNS "
    "WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'tags' AND COLUMN_NAME = 'tag'";

/// Stock's, but that names are told apart by their bytes.
constexpr std::string_view kMysqlTable =
    "CREATE TABLE IF NOT EXISTS tags ("
    "id bigint unsigned NOT NULL AUTO_INCREMENT PRIMARY KEY, repository varchar(255) NOT NULL, "
    "tag varchar(128) NOT NULL, image_id varchar(2056) NOT NULL, created_at datetime NULL, updated_at datetime NULL, "
    "KEY repository (repository), UNIQUE KEY repository_tag (repository, tag)"
    ") CHARACTER SET utf8mb4 COLLATE utf8mb4_bin";

constexpr std::string_view kMysqlUpsert =
    "INSERT INTO tags (repository, tag, image_id, created_at, updated_at) "
    "VALUES (?, ?, ?, CURRENT_TIMESTAMP, CURRENT_TIMESTAMP) ON DUPLICATE KEY UPDATE "
    "updated_at = IF(CAST(tag AS BINARY) = CAST(VALUES(tag) AS BINARY), VALUES(updated_at), updated_at), "
    "image_id = IF(CAST(tag AS BINARY) = CAST(VALUES(tag) AS BINARY), VALUES(image_id), image_id)";

bool is_from_client(unsigned number) {
  return (number >= CR_MIN_ERROR && number <= CR_MAX_ERROR) || (number >= 5000 && number < 6000);
}

bool means_read_only(unsigned number) {
  return number == ER_OPTION_PREVENTS_STATEMENT || number == ER_CANT_EXECUTE_IN_READ_ONLY_TRANSACTION ||
         number == ER_READ_ONLY_MODE;
}

/// `lost`: what it means that the connection is gone.
Code mysql_code(unsigned number, Code lost) {
  if (means_read_only(number)) return Code::kDenied;
  switch (number) {
    case ER_LOCK_DEADLOCK:
    case ER_LOCK_WAIT_TIMEOUT:
      return Code::kConflict;
    case ER_QUERY_INTERRUPTED:
    case ER_STATEMENT_TIMEOUT:
      return Code::kOutcomeUnknown;
    case ER_CONNECTION_KILLED:
    case ER_SERVER_SHUTDOWN:
      return lost;
    case ER_ACCESS_DENIED_ERROR:
    case ER_ACCESS_DENIED_NO_PASSWORD_ERROR:
    case ER_DBACCESS_DENIED_ERROR:
    case ER_TABLEACCESS_DENIED_ERROR:
    case ER_COLUMNACCESS_DENIED_ERROR:
    case ER_HOST_NOT_PRIVILEGED:
    case ER_BAD_DB_ERROR:
    case ER_RECORD_FILE_FULL:
    case ER_DISK_FULL:
    case CR_AUTH_PLUGIN_CANNOT_LOAD:
    case CR_PLUGIN_NOT_ALLOWED:
      return Code::kDenied;
    default:
      return is_from_client(number) ? lost : Code::kUnavailable;
  }
}

unsigned seconds(Duration wanted, Duration otherwise) {
  const Duration taken = wanted > Duration::zero() ? wanted : otherwise;
  return static_cast<unsigned>(std::max<std::int64_t>(1, std::chrono::ceil<std::chrono::seconds>(taken).count()));
}

struct CloseMysql {
  void operator()(MYSQL* connection) const { ::mysql_close(connection); }
};
struct CloseMysqlStatement {
  void operator()(MYSQL_STMT* statement) const { ::mysql_stmt_close(statement); }
};
using MysqlConnection = std::unique_ptr<MYSQL, CloseMysql>;
using MysqlStatement = std::unique_ptr<MYSQL_STMT, CloseMysqlStatement>;

class Mysql final : public SqlClient {
 public:
  Mysql(MysqlConnection connection, std::string host) : connection_(std::move(connection)), host_(std::move(host)) {}

  Result<> prepare_session() {
    KR_CHECK(run(std::string(kSession), {}));
    KR_TRY(auto collation, run(std::string(kCollation), {}));
    if (collation.empty()) {
      KR_CHECK(run(std::string(kMysqlTable), {}));
      KR_TRY(collation, run(std::string(kCollation), {}));
    }
    tells_bytes_apart_ = !collation.empty() && collation[0][0].ends_with("_bin");
    return {};
  }

  std::string_view upsert() const override { return kMysqlUpsert; }
  std::string by_bytes(std::string_view column) const override {
    if (tells_bytes_apart_) return std::string(column);  // a cast would keep the table's index from being used
    return fmt::format("CAST({} AS BINARY)", column);
  }
  std::string_view cure() const override {
    return "ALTER TABLE tags CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin";
  }

 private:
  Result<std::vector<Row>> execute(const std::string& statement, const std::vector<std::string>& values) override {
    const MysqlStatement prepared(::mysql_stmt_init(connection_.get()));
    if (!prepared) return fail(Code::kOverloaded, "mysql {}: out of memory allocating a statement", host_);
    if (::mysql_stmt_prepare(prepared.get(), statement.data(), statement.size()) != 0)
      return failed(*prepared, Code::kClosed);
    if (::mysql_stmt_param_count(prepared.get()) != values.size())
      return fail(Code::kInternal, "mysql: wrong number of parameters ({}) for: {}", values.size(), statement);
    std::vector<MYSQL_BIND> parameters(values.size());
    for (std::size_t i = 0; i < values.size(); ++i) {
      parameters[i].buffer_type = MYSQL_TYPE_STRING;
      parameters[i].buffer = const_cast<char*>(values[i].data());  // it is only read
      parameters[i].buffer_length = values[i].size();
    }
    if (!parameters.empty() && ::mysql_stmt_bind_param(prepared.get(), parameters.data()) != 0)
      return failed(*prepared, Code::kClosed);
    if (::mysql_stmt_execute(prepared.get()) != 0) return failed(*prepared, Code::kOutcomeUnknown);
    return rows_of(*prepared);
  }

  std::unexpected<Error> failed(MYSQL_STMT& statement, Code lost) {
    const unsigned number = ::mysql_stmt_errno(&statement);
    if (means_read_only(number)) is_read_only = true;
    return fail(mysql_code(number, lost), "mysql {}: {} ({})", host_, ::mysql_stmt_error(&statement), number);
  }

  /// A row is fetched for its lengths first, then each value.
  Result<std::vector<Row>> rows_of(MYSQL_STMT& statement) {
    std::vector<Row> rows;
    const unsigned columns = ::mysql_stmt_field_count(&statement);
    if (columns == 0) return rows;
    std::vector<unsigned long> lengths(columns);
    std::vector<MYSQL_BIND> bound(columns);
    for (unsigned i = 0; i < columns; ++i) {
      bound[i].buffer_type = MYSQL_TYPE_STRING;
      bound[i].length = &lengths[i];
    }
    if (::mysql_stmt_bind_result(&statement, bound.data()) != 0) return failed(statement, Code::kOutcomeUnknown);
    for (;;) {
      const int fetched = ::mysql_stmt_fetch(&statement);
      if (fetched == MYSQL_NO_DATA) return rows;
      if (fetched != 0 && fetched != MYSQL_DATA_TRUNCATED) return failed(statement, Code::kOutcomeUnknown);
      Row& row = rows.emplace_back(columns);
      for (unsigned i = 0; i < columns; ++i) {
        row[i].resize(lengths[i]);
        MYSQL_BIND value{};
        value.buffer_type = MYSQL_TYPE_STRING;
        value.buffer = row[i].data();
        value.buffer_length = row[i].size();
        if (!row[i].empty() && ::mysql_stmt_fetch_column(&statement, &value, i, 0) != 0)
          return failed(statement, Code::kOutcomeUnknown);
      }
    }
  }

  const MysqlConnection connection_;
  const std::string host_;
  bool tells_bytes_apart_ = false;
};

void set_options(MYSQL& connection, const config::MysqlServer& server, const config::Backend::Tls& tls) {
  const auto set = [&](mysql_option option, const auto& value) { ::mysql_options(&connection, option, &value); };
  const auto set_text = [&](mysql_option option, const std::string& text) {
    ::mysql_options(&connection, option, text.c_str());
  };
  set(MYSQL_OPT_CONNECT_TIMEOUT, seconds(server.timeout, kConnectTimeout));
  set(MYSQL_OPT_READ_TIMEOUT, seconds(server.read_timeout, kSilenceMax));
  set(MYSQL_OPT_WRITE_TIMEOUT, seconds(server.write_timeout, kSilenceMax));
  set(MYSQL_OPT_MAX_ALLOWED_PACKET, kPacketBytesMax);
  set(MYSQL_OPT_LOCAL_INFILE, 0U);  // else a server could ask for any file of ours
  set(MYSQL_OPT_PROTOCOL, server.socket.empty() ? MYSQL_PROTOCOL_TCP : MYSQL_PROTOCOL_SOCKET);
  set_text(MYSQL_SET_CHARSET_NAME, "utf8mb4");

  const my_bool is_tls = server.tls != Tls::kNone && server.socket.empty() ? 1 : 0;
  const my_bool is_verified = server.tls == Tls::kVerified ? 1 : 0;
  set(MYSQL_OPT_SSL_ENFORCE, is_tls);
  set(MYSQL_OPT_SSL_VERIFY_SERVER_CERT, is_verified);
  if (!tls.ca.empty()) set_text(MYSQL_OPT_SSL_CA, tls.ca);
  if (!tls.cert.empty()) set_text(MYSQL_OPT_SSL_CERT, tls.cert);
  if (!tls.cert.empty()) set_text(MYSQL_OPT_SSL_KEY, tls.key.empty() ? tls.cert : tls.key);

  const bool is_trusted = server.tls == Tls::kVerified || server.plaintext || config::is_loopback(server.host);
  std::string ways(kProofs);
  if (is_trusted) ways += kToTrusted;
  if (is_trusted && server.clear_password) ways += kInClear;
  set_text(MARIADB_OPT_RESTRICTED_AUTH, ways);
}

}  // namespace

Result<std::unique_ptr<SqlClient>> open_mysql(config::MysqlServer server, const config::Backend::Tls& tls) {
  // Whoever names a CA expects it to be used, and so gets neither plaintext nor an unknown server.
  if (!tls.ca.empty() && server.tls == Tls::kIfOffered) server.tls = Tls::kVerified;
  // The library's first call must not come from two threads at once.
  static const bool is_ready = ::mysql_library_init(0, nullptr, nullptr) == 0;
  MysqlConnection connection(is_ready ? ::mysql_init(nullptr) : nullptr);
  if (!connection) return fail(Code::kOverloaded, "mysql {}: out of memory allocating a connection", server.host);
  set_options(*connection, server, tls);
  if (::mysql_real_connect(connection.get(), server.host.c_str(), server.user.c_str(), server.password.c_str(),
                           server.database.c_str(), server.port,
                           server.socket.empty() ? nullptr : server.socket.c_str(), 0) == nullptr) {
    const unsigned number = ::mysql_errno(connection.get());
    const std::string_view cure =
        number == CR_PLUGIN_NOT_ALLOWED
            ? "; the server requires cleartext authentication: add tls=true to the connection_string"
            : "";
    // Of a connection that stood, it would only mean that it is gone.
    const bool is_not_trusted = number == CR_SSL_CONNECTION_ERROR;
    return std::unexpected(
        Error{is_not_trusted ? Code::kDenied : mysql_code(number, Code::kUnavailable),
              fmt::format("mysql {}: {} ({}){}", server.host, ::mysql_error(connection.get()), number, cure),
              number == ER_ACCESS_DENIED_ERROR ? Refused::kLogin : Refused::kNothing});
  }
  if (server.tls == Tls::kUnverified && ::mysql_get_ssl_cipher(connection.get()) == nullptr)
    return fail(Code::kDenied, "mysql {}: the server does not support TLS", server.host);
  auto client = std::make_unique<Mysql>(std::move(connection), server.host);
  KR_CHECK(client->prepare_session());
  return client;
}

}  // namespace kraken::backend
