#pragma once
// People know a mirrored image by the name in a pod's specification, HOST/NAME, and nodes store it under another. Text
// shows the former, and JSON keeps the latter. Arguments of the type arg::kImage go the other way. Threads: main.

#include <string>
#include <string_view>
#include <vector>

#include "tools/client/image_choice.h"

namespace kraken::tools {

class AdminSession;

using client::begins_with_host;

/// Asks the cluster if the name begins with a host. After an error it returns `name`, and the command meets that error.
std::string stored_name(const AdminSession& cluster, const std::string& name);

/// Returns the name that people use for a stored repository, image, pattern or backend.
std::string pod_name(std::string_view stored);
std::string join_pod_names(const std::vector<std::string>& stored, std::string_view separator);

/// A node's errors and explanations arrive as sentences. This returns one with pod_name applied to each name in it.
std::string quote_node(std::string_view sentence);

}  // namespace kraken::tools
