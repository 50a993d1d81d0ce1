#pragma once
// Converts messages (message.h) to and from JSON. A field that names no Presence is sparse. Threads: pure functions.

#include <nlohmann/json.hpp>
#include <stdexcept>

#include "src/base/human.h"
#include "src/base/json.h"
#include "src/base/message.h"
#include "src/base/time_text.h"

namespace kraken::json_fields {

using Json = nlohmann::ordered_json;

/// Null if there is none. REQUIRES: an object.
const Json* find_member(const Json& object, std::string_view key);

template <class T>
concept Plain = std::is_scalar_v<T> || std::is_same_v<T, std::string> || std::is_same_v<T, Json>;
/// A map, or a vector of pairs where the order matters.
template <class T>
concept Keyed = requires(T all) { all.begin()->first.c_str(); };

template <class T>
Json encode(const T& value) {
  if constexpr (Plain<T> || std::is_same_v<T, std::pair<double, std::uint64_t>>) {
    return value;
  } else if constexpr (std::is_same_v<T, RawJson>) {
    return json_or_null<Json>(value.text);
  } else if constexpr (std::is_same_v<T, WallTime>) {
    return to_rfc3339(value);
  } else if constexpr (requires { T::kIsLenient; }) {
    return json_fields::encode(value.value);
  } else if constexpr (requires { value.wire(); }) {
    return json_fields::encode(value.wire());
  } else if constexpr (requires { value.str(); }) {
    return value.str();
  } else if constexpr (requires { value.has_value(); }) {
    return value ? json_fields::encode(*value) : Json();
  } else if constexpr (Keyed<T>) {
    Json object = Json::object();
    auto& members = object.get_ref<Json::object_t&>();
    members.reserve(value.size());
    for (const auto& [key, item] : value) members.emplace_back(key, json_fields::encode(item));
    return object;
  } else if constexpr (requires { value.begin(); }) {
    Json list = Json::array();
    for (const auto& item : value) list.push_back(json_fields::encode(item));
    return list;
  } else {
    Json object = Json::object();
    value.fields([&](const char* key, const auto& member, Presence presence = Presence::kSparse) {
      [[maybe_unused]] const bool is_sparse = presence == Presence::kSparse || presence == Presence::kNullable;
      if constexpr (requires { member.empty(); }) {
        if (is_sparse && member.empty()) return;
      } else if constexpr (requires { !member; }) {
        if (is_sparse && !static_cast<bool>(member)) return;
      }
      object[key] = json_fields::encode(member);
    });
    return object;
  }
}

/// Throws on a value of the wrong type, and on a required key that is missing.
template <class T>
void decode(const Json& json, T& value) {
  if constexpr (Plain<T> || std::is_same_v<T, std::pair<double, std::uint64_t>>) {
    if constexpr (std::is_integral_v<T> && !std::is_same_v<T, bool>)
      if (!json.is_number_integer() || Json(json.get<T>()) != json || (std::is_unsigned_v<T> && json.get<double>() < 0))
        throw std::invalid_argument("expected an integer within range");
    value = json.get<T>();
  } else if constexpr (std::is_same_v<T, RawJson>) {
    value.text = json.dump();
  } else if constexpr (std::is_same_v<T, WallTime>) {
    const auto time = parse_time(json.get<std::string>(), TimeForm::kRfc3339, TimeParsing::kStrict);
    if (!time) throw std::invalid_argument("expected a time");
    value = *time;
  } else if constexpr (requires { T::kIsLenient; }) {
    try {
      json_fields::decode(json, value.value);
    } catch (const std::exception&) {
      value = T();
    }
  } else if constexpr (requires { value.wire(); }) {
    decltype(value.wire()) wire{};
    json_fields::decode(json, wire);
    auto converted = T::from_wire(std::move(wire));
    if (!converted) throw std::invalid_argument(converted.error().detail);
    value = *std::move(converted);
  } else if constexpr (requires { value.str(); }) {
    auto parsed = T::parse(json.get_ref<const std::string&>());
    if (!parsed) throw std::invalid_argument(parsed.error().detail);
    value = *std::move(parsed);
  } else if constexpr (requires { value.has_value(); }) {
    json_fields::decode(json, value.emplace());
  } else if constexpr (Keyed<T>) {
    for (const auto& [key, item] : json.get_ref<const Json::object_t&>())
      json_fields::decode(item, value.insert(value.end(), typename T::value_type{key, {}})->second);
  } else if constexpr (requires { value.fill({}); }) {
    if (!json.is_array() || json.size() != value.size())
      throw std::invalid_argument(fmt::format("expected an array of {} elements", value.size()));
    for (std::size_t i = 0; i < value.size(); ++i) json_fields::decode(json[i], value[i]);
  } else if constexpr (requires { value.begin(); }) {
    for (const Json& item : json.get_ref<const Json::array_t&>()) {
      auto one = typename T::value_type();
      json_fields::decode(item, one);
      value.insert(value.end(), std::move(one));
    }
  } else {
    if (!json.is_object()) throw std::invalid_argument("expected a JSON object");
    const char* current = "";
    try {
      value.fields([&](const char* key, auto& member, Presence presence = Presence::kSparse) {
        const Json* const found = find_member(json, current = key);
        if (found == nullptr && presence == Presence::kRequired) throw std::invalid_argument("missing");
        const bool is_nullable =
            presence == Presence::kNullable || (presence != Presence::kSparse && requires { member.has_value(); });
        if (found != nullptr && !(is_nullable && found->is_null())) json_fields::decode(*found, member);
      });
    } catch (const std::exception& error) {
      throw std::invalid_argument(std::string(current) + ": " + error.what());
    }
  }
}

}  // namespace kraken::json_fields

template <class T>
std::string kraken::message_text(const T& message, int indent) {
  return json_fields::encode(message).dump(indent, ' ', false, json_fields::Json::error_handler_t::replace);
}

template <class T>
kraken::Result<T> kraken::parse_message(std::string_view text, const JsonLimits& limits) try {
  KR_TRY(const json_fields::Json json, parse_json<json_fields::Json>(text, limits));
  constexpr bool kMayBeArray = requires(const T& other) { other.wire(); };
  if (!kMayBeArray && !json.is_object()) return fail(Code::kProtocol, "expected a JSON object");
  T message;
  json_fields::decode(json, message);
  return message;
} catch (const std::exception& error) {
  return fail(Code::kProtocol, "{}", error.what());
}

#define KR_MESSAGE_FUNCTIONS(r, data, T)            \
  template std::string message_text(const T&, int); \
  template Result<T> parse_message(std::string_view, const JsonLimits&);
/// In namespace kraken.
#define KR_MESSAGES(...) KR_FOR_EACH(KR_MESSAGE_FUNCTIONS, , __VA_ARGS__)
