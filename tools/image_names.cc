#include "tools/image_names.h"

#include <algorithm>

#include "src/api/messages/common.h"
#include "src/api/teams.h"
#include "tools/admin_session.h"

namespace kraken::tools {

std::string stored_name(const AdminSession& cluster, const std::string& name) {
  if (!begins_with_host(name)) return name;
  const auto stored = cluster.call(api::kCatalog.stored_name({name}));
  return stored ? stored->name : name;
}

std::string join_pod_names(const std::vector<std::string>& stored, std::string_view separator) {
  std::vector<std::string> names(stored.size());
  std::ranges::transform(stored, names.begin(), pod_name);
  return fmt::to_string(fmt::join(names, separator));
}

}  // namespace kraken::tools
