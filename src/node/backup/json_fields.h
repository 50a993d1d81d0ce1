#pragma once
// JSON as backups store it: members with their default value are omitted. Threads: pure functions.

#include "src/base/json_fields.h"

namespace kraken::backup {

using Json = nlohmann::ordered_json;

inline std::string json_text(const Json& value, int indent = -1) {
  return value.dump(indent, ' ', false, Json::error_handler_t::replace);
}

template <class T>
Json encode_json(const T& value) {
  return json_fields::encode(value);
}

template <class T>
Result<T> decode_json(const Json& json) try {
  T value;
  json_fields::decode(json, value);
  return value;
} catch (const std::exception& error) {
  return fail(Code::kCorrupt, "{}", error.what());
}

}  // namespace kraken::backup
