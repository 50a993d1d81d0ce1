#pragma once
// Stock Kraken's table `tags`, by whichever client. Under the usual collations of MySQL and MariaDB "v1" and "V1" are
// one row; here they are two tags all the same: what only counts as equal is neither read nor written nor removed.
// Threads and errors: as the client's.

#include <string>
#include <vector>

#include "storage/backend/sql/sql_client.h"

namespace kraken::backend::sql_table {

struct Tag {
  std::string repository;
  std::string name;
};

/// kNotFound.
Result<std::string> read(SqlClient& client, const Tag& tag);
/// kDenied, with what cures it, where the table has room for only one of two tags.
Result<> write(SqlClient& client, const Tag& tag, const std::string& value);
Result<> remove(SqlClient& client, const Tag& tag);

/// A repository's tags after `after`, in byte order.
Result<std::vector<std::string>> tags(SqlClient& client, const std::string& repository, const std::string& after,
                                      std::size_t limit);
/// What follows `folder` in the repositories' names, up to the next slash: each once, after `after`, in byte order.
Result<std::vector<std::string>> repositories(SqlClient& client, const std::string& folder, const std::string& after,
                                              std::size_t limit);
/// "repository:tag" of what is below `folder`, in no order.
Result<std::vector<std::string>> keys(SqlClient& client, const std::string& folder, std::size_t limit);

}  // namespace kraken::backend::sql_table
