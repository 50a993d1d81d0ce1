#include "config/backends/huggingface.h"

namespace kraken::config {

BackendCheck check(HuggingFaceBackend& hub, const std::string& type) {
  BackendCheck out{.name = type + ":" + hub.address, .wrong = {}};
  if (hub.address.empty()) out.wrong.emplace_back("of type huggingface has an empty `address`");
  out.web_address("address", hub.address);
  if (!hub.strip_prefix.empty() && !hub.strip_prefix.ends_with('/')) hub.strip_prefix += '/';
  return out;
}

}  // namespace kraken::config
