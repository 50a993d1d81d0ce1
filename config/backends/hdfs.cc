#include "config/backends/hdfs.h"

#include <fmt/format.h>

namespace kraken::config {

BackendCheck check(HdfsBackend& hdfs, const std::string&) {
  // "/root/" and "root" are one place.
  std::string_view root = hdfs.root_directory;
  while (root.starts_with('/')) root.remove_prefix(1);
  while (root.ends_with('/')) root.remove_suffix(1);
  BackendCheck out{.name = fmt::format("hdfs:{}/{}", hdfs.namenodes.empty() ? "" : hdfs.namenodes.front(), root),
                   .wrong = {}};
  if (hdfs.namenodes.empty()) out.wrong.emplace_back("of type hdfs requires `namenodes`, a list of host:port");
  if (hdfs.upload_directory.empty()) hdfs.upload_directory = HdfsBackend().upload_directory;  // as in stock
  for (const std::string& namenode : hdfs.namenodes) out.host_and_port("namenodes", namenode);
  return out;
}

}  // namespace kraken::config
