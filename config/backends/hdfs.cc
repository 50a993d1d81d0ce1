#include "config/backends/hdfs.h"

#include <fmt/format.h>

#include "config/as.h"
#include "src/base/text.h"

namespace kraken::config {

Fields fields(HdfsBackend& hdfs) {
  return {
      {"namenodes", as::separated(as::list(hdfs.namenodes)), "WebHDFS addresses, as `HOST:PORT`."},
      {"username", as::text(hdfs.username), "User to act as."},
      root_directory_field(hdfs.root_directory),
      name_path_field(hdfs.name_path),
      {"upload_directory", as::text(hdfs.upload_directory), "Directory of unfinished uploads, below the root."},
      {"delegation_token", as::path(hdfs.delegation_token), "File with a token that replaces `username`."},
      {"https", as::flag(hdfs.https), "Connect with TLS."},
      ca_field(hdfs.ca),
  };
}

BackendCheck check(HdfsBackend& hdfs, const std::string&) {
  // "/root/" and "root" are one place.
  const std::string_view root = trim(hdfs.root_directory, "/");
  BackendCheck out{.name = fmt::format("hdfs:{}/{}", hdfs.namenodes.empty() ? "" : hdfs.namenodes.front(), root),
                   .wrong = {}};
  if (hdfs.namenodes.empty()) out.wrong.emplace_back("of type hdfs requires `namenodes`, a list of host:port");
  if (hdfs.upload_directory.empty()) hdfs.upload_directory = HdfsBackend().upload_directory;  // as in stock
  for (const std::string& namenode : hdfs.namenodes) out.host_and_port("namenodes", namenode);
  return out;
}

}  // namespace kraken::config
