#include "tools/image_names.h"

#include <algorithm>

#include "src/api/messages/common.h"
#include "src/api/teams.h"
#include "storage/backend/layout.h"
#include "tools/admin_session.h"

namespace kraken::tools {

std::string stored_name(const AdminSession& cluster, const std::string& name) {
  if (!begins_with_host(name)) return name;
  const auto stored = cluster.call(api::kCatalog.stored_name({name}));
  return stored ? stored->name : name;
}

std::string pod_name(std::string_view stored) {
  if (stored.starts_with("~registry:") || stored.starts_with("~huggingface:")) return std::string(stored.substr(1));
  if (!stored.starts_with(backend::kUpstreamSelector)) return std::string(stored);
  std::string name(stored.substr(backend::kUpstreamSelector.size()));
  const std::size_t slash = name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-");
  if (slash == 0 || slash == std::string::npos || name[slash] != '/') return std::string(stored);
  // A dash and two to five digits at the end of the host stand for its port.
  const std::size_t dash = name.find_last_not_of("0123456789", slash - 1);
  if (dash != std::string::npos && dash > 0 && name[dash] == '-' && slash - dash > 2 && slash - dash <= 6)
    name[dash] = ':';
  return name;
}

std::string join_pod_names(const std::vector<std::string>& stored, std::string_view separator) {
  std::vector<std::string> names(stored.size());
  std::ranges::transform(stored, names.begin(), pod_name);
  return fmt::to_string(fmt::join(names, separator));
}

std::string quote_node(std::string_view sentence) {
  std::string quoted;
  while (!sentence.empty()) {
    const std::size_t length = std::min(sentence.find_first_of(" \t\n\"'`([,=:/"), sentence.size() - 1) + 1;
    quoted += pod_name(sentence.substr(0, length));
    sentence.remove_prefix(length);
  }
  return quoted;
}

}  // namespace kraken::tools
