#include "src/base/json_fields.h"

namespace kraken::json_fields {

const Json* find_member(const Json& object, std::string_view key) {
  for (const auto& [name, value] : object.get_ref<const Json::object_t&>())
    if (name == key) return &value;
  return nullptr;
}

}  // namespace kraken::json_fields
