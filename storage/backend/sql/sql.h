#pragma once
// Tags in a database. Keys are "repository:tag"; there are no blobs.
//
// The client libraries block, so each backend has threads of its own, with a connection each. Who asks and gives up
// leaves at once, and what nobody waits for any more is not begun.

#include <functional>
#include <memory>
#include <mutex>

#include "src/net/file_pool.h"
#include "storage/backend/backend.h"
#include "storage/backend/sql/sql_client.h"

namespace kraken::backend {

class Sql final : public Backend {
 public:
  explicit Sql(OpenSql open) : open_(std::move(open)) {}

  net::Task<Object> stat(std::string key) override;
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  /// Of "repository:" its tags; of a folder the repositories and folders in it.
  net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit) override;
  /// kUnsupported.
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;

 private:
  using Answer = Result<std::vector<std::string>>;
  /// May be done twice.
  using Work = std::function<Answer(SqlClient&)>;
  struct Job;

  net::Task<std::vector<std::string>> ask(Work work);
  net::Task<void> change(Work work);
  net::Task<std::string> value(std::string key);
  // On a thread of the pool.
  Answer answer(const Work& work);
  Result<std::unique_ptr<SqlClient>> connection();

  const OpenSql open_;
  std::mutex mutex_;
  std::vector<std::unique_ptr<SqlClient>> idle_;  // at most one a thread
  net::FilePool threads_{4, 256, "sql"};          // last: it ends before what its jobs use
};

}  // namespace kraken::backend
