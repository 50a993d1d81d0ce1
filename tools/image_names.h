#pragma once
// Text shows a mirrored image by the name that a pod uses (storage/backend/pod_names.h). Arguments of the type
// arg::kImage go the other way. Threads: main.

#include <string>
#include <string_view>
#include <vector>

#include "storage/backend/pod_names.h"
#include "tools/client/image_choice.h"

namespace kraken::tools {

class AdminSession;

using backend::pod_name;
using client::begins_with_host;

/// Asks the cluster if the name begins with a host. After an error it returns `name`, and the command meets that error.
std::string stored_name(const AdminSession& cluster, const std::string& name);

std::string join_pod_names(const std::vector<std::string>& stored, std::string_view separator);

/// A node's errors and explanations arrive as sentences. This returns one with pod_name applied to each name in it.
inline std::string quote_node(std::string_view sentence) { return backend::with_pod_names(sentence); }

}  // namespace kraken::tools
