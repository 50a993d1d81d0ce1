#pragma once
// A connection to a database that has the table `tags`, and all in which the dialects of SQL differ.
//
// Errors, besides those of backend.h: kClosed, the connection is gone, and the statement was not carried out.
// kConflict, another transaction is in the way: repeating helps. After kClosed and kOutcomeUnknown the connection is of
// no more use. Threads: one at a time. Every call blocks, and ends within the client's times.

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/error.h"
#include "src/base/log.h"

namespace kraken::backend {

class SqlClient {
 public:
  using Row = std::vector<std::string>;

  virtual ~SqlClient() = default;
  /// A prepared statement with a `?` for each of `values`, on its own: what it changes is kept at once.
  Result<std::vector<Row>> run(const std::string& statement, const std::vector<std::string>& values) {
    if (is_logged) log::info("backend.sql", "statement=\"{}\"", statement);
    return execute(statement, values);
  }
  /// The statement that adds a row of repository, tag and image_id, or changes image_id where there is a row of exactly
  /// these names. A row whose names only count as the same stays as it is.
  virtual std::string_view upsert() const = 0;
  /// `column`, compared and sorted by its bytes, whatever the table has been told.
  virtual std::string by_bytes(std::string_view column) const = 0;
  /// What makes the table compare names by their bytes.
  virtual std::string_view cure() const = 0;

  bool is_logged = false;     // each statement, never its values
  bool is_read_only = false;  // the server refused a write: a new connection may reach the new primary

 private:
  virtual Result<std::vector<Row>> execute(const std::string& statement, const std::vector<std::string>& values) = 0;
};

/// A new connection; the table is made where there is none.
using OpenSql = std::function<Result<std::unique_ptr<SqlClient>>()>;

}  // namespace kraken::backend
