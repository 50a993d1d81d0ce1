#pragma once
// People know a mirrored image by the name in a pod's specification, HOST/NAME. Nodes store it under another. This is
// the one place that translates. Threads: main.

#include <string>

namespace CLI {
class App;
}

namespace kraken::tools {

/// The type of every option that takes a repository, an image or a pattern of them.
inline constexpr const char* kImageName = "NAME";

/// By Docker's rule.
bool begins_with_host(const std::string& name);

/// Gives the parsed command's options of that type the names that the cluster has for them. Blocks, if a name begins
/// with a host.
void translate_image_names(CLI::App& command);

/// For text that people read. JSON keeps the stored names.
std::string with_pod_names(std::string text);

}  // namespace kraken::tools
