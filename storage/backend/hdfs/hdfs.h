#pragma once
// HDFS by WebHDFS. Keys are paths below a folder of the service's own.
//
// HDFS compares no digest with what it is sent. So a file is written under a name that nobody else knows, read back
// and hashed there, and then renamed over whatever stood under its own: there never stands anything else than what was
// meant.

#include <atomic>

#include "config/backends/hdfs.h"
#include "storage/backend/backend.h"
#include "storage/backend/hdfs/hdfs_service.h"

namespace kraken::backend {

class Hdfs final : public Backend {
 public:
  struct Options {
    HdfsAccess access;
    std::string root;     // "", or a path without a slash at its end
    std::string uploads;  // the folder below it for what is being written
  };

  /// kInvalidArgument.
  static Result<Options> options_of(const config::HdfsBackend& settings);

  /// Client, files and clock outlive it.
  Hdfs(http::Client& client, net::FilePool& files, Options options, const Clock& clock = system_clock());

  net::Task<Object> stat(std::string key) override;
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  net::Task<std::unique_ptr<Download>> open_range(std::string key, std::uint64_t offset, std::uint64_t length) override;
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit) override;
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;

 private:
  struct Content {
    HdfsService::Body body;
    std::uint64_t bytes = 0;
    Digest digest;
  };

  std::string path_of(std::string_view key) const;
  /// Of a folder, without that of uploads. `folder` is "", or ends in '/'.
  net::Task<hdfs_json::Listing> listing(std::string folder, std::string after);
  net::Task<void> make_folder_of(std::string key);
  net::Task<void> remove_name(std::string key);
  net::Task<void> store(std::string key, Content content);
  net::Task<void> upload(std::string key, Content content);
  net::Task<void> move(std::string from, std::string key);
  /// Removes uploads that were abandoned, once a day.
  net::Task<void> tidy();

  const Options options_;
  const Clock& clock_;
  HdfsService service_;
  std::atomic<MonotonicTime> tidy_at_ = MonotonicTime::zero();
};

}  // namespace kraken::backend
