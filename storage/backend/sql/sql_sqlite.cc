#include "storage/backend/sql/sql_sqlite.h"

#include <sqlite3.h>

namespace kraken::backend {
namespace {

constexpr int kLockedMs = 2000;  // so long it is waited for who writes

/// Stock's, with its names of indexes.
constexpr std::string_view kTable[] = {
    "CREATE TABLE IF NOT EXISTS tags (id integer PRIMARY KEY AUTOINCREMENT, repository varchar(255) NOT NULL, "
    "tag varchar(128) NOT NULL, image_id varchar(2056) NOT NULL, created_at datetime, updated_at datetime)",
    "CREATE INDEX IF NOT EXISTS repository ON tags (repository)",
    "CREATE UNIQUE INDEX IF NOT EXISTS repository_tag ON tags (repository, tag)",
};

constexpr std::string_view kUpsert =
    "INSERT INTO tags (repository, tag, image_id, created_at, updated_at) "
    "VALUES (?, ?, ?, CURRENT_TIMESTAMP, CURRENT_TIMESTAMP) ON CONFLICT (repository, tag) DO UPDATE "
    "SET image_id = excluded.image_id, updated_at = excluded.updated_at WHERE tags.tag = excluded.tag COLLATE BINARY";

Code sqlite_code(int status) {
  switch (status & 0xFF) {  // the rest says more of the same
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
      return Code::kConflict;
    case SQLITE_AUTH:
    case SQLITE_FULL:
    case SQLITE_PERM:
    case SQLITE_READONLY:
      return Code::kDenied;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
      return Code::kCorrupt;
    default:
      return Code::kUnavailable;
  }
}

struct CloseConnection {
  void operator()(sqlite3* connection) const { ::sqlite3_close(connection); }
};
struct CloseStatement {
  void operator()(sqlite3_stmt* statement) const { ::sqlite3_finalize(statement); }
};
using Connection = std::unique_ptr<sqlite3, CloseConnection>;
using Statement = std::unique_ptr<sqlite3_stmt, CloseStatement>;

std::unexpected<Error> failed(sqlite3* connection) {
  return fail(sqlite_code(::sqlite3_extended_errcode(connection)), "sqlite: {}", ::sqlite3_errmsg(connection));
}

class Sqlite final : public SqlClient {
 public:
  explicit Sqlite(Connection connection) : connection_(std::move(connection)) {}

  std::string_view upsert() const override { return kUpsert; }
  std::string by_bytes(std::string_view column) const override { return fmt::format("{} COLLATE BINARY", column); }
  std::string_view cure() const override { return "a new table whose columns have no COLLATE"; }

 private:
  Result<std::vector<Row>> execute(const std::string& statement, const std::vector<std::string>& values) override {
    sqlite3_stmt* made = nullptr;
    const int length = static_cast<int>(statement.size());
    if (::sqlite3_prepare_v2(connection_.get(), statement.data(), length, &made, nullptr) != SQLITE_OK)
      return failed(connection_.get());
    const Statement prepared(made);
    for (std::size_t i = 0; i < values.size(); ++i) {
      const auto bytes = static_cast<sqlite3_uint64>(values[i].size());
      if (::sqlite3_bind_text64(made, static_cast<int>(i + 1), values[i].data(), bytes, SQLITE_STATIC, SQLITE_UTF8) !=
          SQLITE_OK)
        return failed(connection_.get());
    }
    std::vector<Row> rows;
    for (;;) {
      const int status = ::sqlite3_step(made);
      if (status == SQLITE_DONE) return rows;
      if (status != SQLITE_ROW) return failed(connection_.get());
      Row& row = rows.emplace_back();
      for (int i = 0; i < ::sqlite3_column_count(made); ++i) {
        const auto* const text = static_cast<const char*>(::sqlite3_column_blob(made, i));
        row.emplace_back(text == nullptr ? "" : text, static_cast<std::size_t>(::sqlite3_column_bytes(made, i)));
      }
    }
  }

  const Connection connection_;
};

}  // namespace

Result<std::unique_ptr<SqlClient>> open_sqlite(const std::string& file) {
  sqlite3* made = nullptr;
  const int status =
      ::sqlite3_open_v2(file.c_str(), &made, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI, nullptr);
  Connection connection(made);  // also where it could not be opened
  if (status != SQLITE_OK) return fail(sqlite_code(status), "sqlite: {}: {}", file, ::sqlite3_errstr(status));
  ::sqlite3_busy_timeout(made, kLockedMs);
  auto client = std::make_unique<Sqlite>(std::move(connection));
  for (const std::string_view statement : kTable) KR_CHECK(client->run(std::string(statement), {}));
  return client;
}

}  // namespace kraken::backend
