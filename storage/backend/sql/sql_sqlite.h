#pragma once
// SQLite. Threads: any.

#include <string>

#include "storage/backend/sql/sql_client.h"

namespace kraken::backend {

/// `file`: its path, or a URI as SQLite knows them. It is made where there is none.
Result<std::unique_ptr<SqlClient>> open_sqlite(const std::string& file);

}  // namespace kraken::backend
