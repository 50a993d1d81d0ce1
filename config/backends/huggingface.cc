#include "config/backends/huggingface.h"

#include "config/as.h"

namespace kraken::config {

Fields fields(HuggingFaceBackend& hub) {
  return {
      {"address", as::text(hub.address), "Address of the hub."},
      {"strip_prefix", as::text(hub.strip_prefix), "Prefix removed from repository names."},
      {"token_file", as::path(hub.token_file), "File with an access token."},
      {"keep_deleted_tags", as::flag(hub.keep_deleted_tags), "Keep serving what the hub has deleted."},
  };
}

BackendCheck check(HuggingFaceBackend& hub, const std::string& type) {
  BackendCheck out{.name = type + ":" + hub.address, .wrong = {}};
  if (hub.address.empty()) out.wrong.emplace_back("of type huggingface has an empty `address`");
  out.web_address("address", hub.address);
  if (!hub.strip_prefix.empty() && !hub.strip_prefix.ends_with('/')) hub.strip_prefix += '/';
  return out;
}

}  // namespace kraken::config
