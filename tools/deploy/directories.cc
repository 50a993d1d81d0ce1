#include "tools/deploy/directories.h"

#include <filesystem>

#include "src/base/shell_quote.h"

namespace kraken::tools::deploy {
namespace {

/// Files are renamed from the second of `data` to the first.
Result<std::string> describe_directories(std::vector<std::string> data, std::vector<std::string> logs,
                                         const std::string& backups) {
  namespace fs = std::filesystem;
  std::erase(data, "");
  std::erase_if(logs, [](const std::string& file) { return file.empty() || file.starts_with("/dev/"); });
  for (std::string& path : data) path = (fs::path(path) / "").lexically_normal().parent_path();
  std::vector<std::string> writable = data;
  for (const fs::path file : logs) writable.push_back(file.parent_path());
  for (const std::string& path : writable)
    if (!path.starts_with('/') || path.find_first_of("\"\\%\n") != std::string::npos)
      return fail(Code::kInvalidArgument,
                  "the directory \"{}\" must be absolute, without a double quote, backslash or percent sign", path);

  // systemd mounts each writable path separately, and a rename cannot cross mounts.
  fs::path common = data.at(0);
  while (!(data.at(1) + "/").starts_with((common / "").string())) common = common.parent_path();
  if (common == "/")
    return fail(Code::kInvalidArgument,
                "{0} and {1} need a common parent on one disk; use a subdirectory such as {0}/blobs", data[0], data[1]);
  writable.erase(writable.begin());
  writable.front() = common;
  std::erase_if(writable, [](const std::string& path) { return (path + "/").starts_with("/var/lib/kraken/"); });
  if (!backups.empty()) writable.push_back(backups);
  return fmt::format("data_dirs={}\nlog_files={}\nwritable={}\nbackup_dir={}\n", shell_array(data), shell_array(logs),
                     shell_array(writable), shell_quote(backups));
}

}  // namespace

Result<std::string> directory_settings(const config::NodeConfig& node) {
  return describe_directories({node.blobs.path, node.uploads_path(), node.metadata.path},
                              {node.log.file, node.access.audit.file}, node.backup.to.directory);
}

Result<std::string> directory_settings(const config::AgentConfig& agent) {
  const bool has_read_only_keys = agent.tls.dir.starts_with("/etc/");
  return describe_directories({agent.cache_dir(), agent.download_dir(), has_read_only_keys ? "" : agent.tls.dir},
                              {agent.log.file}, "");
}

}  // namespace kraken::tools::deploy
