#pragma once
// MySQL and MariaDB. Threads: any.

#include "config/backends.h"
#include "config/connection_string.h"
#include "storage/backend/sql/sql_client.h"

namespace kraken::backend {

/// `tls`: files for connections with TLS.
///
/// The password itself is given only to a server on this host, or to one whose certificate is good (tls=true, or a
/// CA); others get a proof that we know it. kDenied where a server wants more than that.
Result<std::unique_ptr<SqlClient>> open_mysql(config::MysqlServer server, const config::Backend::Tls& tls);

}  // namespace kraken::backend
