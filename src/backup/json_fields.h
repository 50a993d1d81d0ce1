#pragma once
// Converts structs to and from JSON. A struct lists its members once, in `fields(each)`. Members with their default
// value are omitted, and unknown keys are ignored. Private to src/backup. Threads: pure functions.

#include <nlohmann/json.hpp>
#include <stdexcept>

#include "src/base/error.h"

namespace kraken::backup {

using Json = nlohmann::ordered_json;

inline std::string json_text(const Json& value, int indent = -1) {
  return value.dump(indent, ' ', false, Json::error_handler_t::replace);
}

template <class T>
Json encode_json(const T& value) {
  if constexpr (std::is_scalar_v<T> || std::is_same_v<T, std::string>) {
    return value;
  } else if constexpr (requires { value.str(); }) {
    return value.str();
  } else if constexpr (requires { value.has_value(); }) {
    return value ? encode_json(*value) : Json();
  } else if constexpr (requires { value.front(); }) {
    Json list = Json::array();
    for (const auto& item : value) list.push_back(encode_json(item));
    return list;
  } else {
    Json object = Json::object();
    value.fields([&]<class M>(const char* key, const M& member) {
      if constexpr (requires { member.empty(); }) {
        if (member.empty()) return;
      } else if constexpr (requires { !member; }) {
        if (!member) return;
      }
      object[key] = encode_json(member);
    });
    return object;
  }
}

/// Throws on a value of the wrong type.
template <class T>
void decode_into(const Json& json, T& value) {
  if constexpr (std::is_scalar_v<T> || std::is_same_v<T, std::string>) {
    json.get_to(value);
  } else if constexpr (requires { value.str(); }) {
    auto parsed = T::parse(json.get_ref<const std::string&>());
    if (!parsed) throw std::invalid_argument(parsed.error().detail);
    value = *std::move(parsed);
  } else if constexpr (requires { value.has_value(); }) {
    decode_into(json, value.emplace());
  } else if constexpr (requires { value.front(); }) {
    for (const Json& item : json.get_ref<const Json::array_t&>()) decode_into(item, value.emplace_back());
  } else {
    if (!json.is_object()) throw std::invalid_argument("expected a JSON object");
    value.fields([&](const char* key, auto& member) {
      if (const auto found = json.find(key); found != json.end()) decode_into(*found, member);
    });
  }
}

/// Discarded if the text is invalid. Drops deep nesting, which would overflow the stack of a copy or dump.
inline Json parse_json(std::string_view text) {
  return Json::parse(text, [](int depth, Json::parse_event_t, const Json&) { return depth < 8; }, false);
}

template <class T>
Result<T> decode_json(const Json& json) try {
  T value;
  decode_into(json, value);
  return value;
} catch (const std::exception& error) {
  return fail(Code::kCorrupt, "{}", error.what());
}

}  // namespace kraken::backup
