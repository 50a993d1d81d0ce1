#include "src/base/json.h"

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace kraken {
namespace {

using JsonEvents = nlohmann::json::json_sax_t;

/// Passes the parser's events on while they are within the limits.
class LimitedEvents final : public JsonEvents {
 public:
  LimitedEvents(std::string_view text, const JsonLimits& limits, JsonHandler* handler)
      : text_(text), limits_(limits), handler_(handler) {}

  Error error() const { return error_.value_or(Error{Code::kProtocol, "unexpected JSON"}); }

  bool null() override { return count() && (is_silent() || handler_->null()); }
  bool boolean(bool value) override { return count() && (is_silent() || handler_->boolean(value)); }
  bool number_integer(number_integer_t value) override {
    return count() && (is_silent() || handler_->number_integer(value));
  }
  bool number_unsigned(number_unsigned_t value) override {
    return count() && (is_silent() || handler_->number_unsigned(value));
  }
  bool number_float(number_float_t value, const string_t& text) override {
    return count() && (is_silent() || handler_->number_float(value, text));
  }
  bool string(string_t& value) override { return count() && (is_silent() || handler_->string(value)); }
  bool binary(binary_t& /*value*/) override { return false; }
  bool start_object(std::size_t size) override { return descend() && (is_silent() || handler_->start_object(size)); }
  bool start_array(std::size_t size) override { return descend() && (is_silent() || handler_->start_array(size)); }
  bool end_object() override {
    if (--depth_ == 0) is_skipping_ = false;
    return is_silent() || handler_->end_object();
  }
  bool end_array() override {
    --depth_;
    return is_silent() || handler_->end_array();
  }
  bool key(string_t& name) override {
    if (depth_ == 1) is_skipping_ = std::ranges::contains(limits_.skipped, std::string_view(name));
    return is_silent() || handler_->key(name);
  }
  bool parse_error(std::size_t position, const std::string& /*token*/,
                   const nlohmann::json::exception& /*error*/) override {
    const auto line = 1 + std::ranges::count(text_.substr(0, position - 1), '\n');
    return refuse(Code::kProtocol, fmt::format("JSON syntax error in line {}", line));
  }

 private:
  bool is_silent() const { return is_skipping_ || handler_ == nullptr; }
  bool count() {
    if (is_skipping_ || ++values_ <= limits_.values) return true;
    return refuse(Code::kTooLarge, fmt::format("the JSON has more than {} values", limits_.values));
  }
  bool descend() {
    if (++depth_ <= limits_.depth) return count();
    return refuse(Code::kProtocol, fmt::format("the JSON is nested more than {} levels deep", limits_.depth));
  }
  bool refuse(Code code, std::string detail) {
    error_ = Error{code, std::move(detail)};
    return false;
  }

  const std::string_view text_;
  const JsonLimits& limits_;
  JsonHandler* const handler_;
  std::size_t values_ = 0;
  std::size_t depth_ = 0;
  bool is_skipping_ = false;
  std::optional<Error> error_;
};

/// Where each key of a large ordered object is. Searching the object itself would take quadratic time.
using KeyPlaces = std::map<std::string, std::size_t>;

nlohmann::json& member_for(nlohmann::json& object, const std::string& name, KeyPlaces& /*places*/) {
  return object[name];
}

/// The vector would copy the values when it grows, since its keys are constant.
void grow_members(nlohmann::ordered_json::object_t& members) {
  nlohmann::ordered_json::object_t larger;
  larger.reserve(2 * members.size() + 4);
  for (auto& [name, value] : members) larger.emplace_back(name, std::move(value));
  members.swap(larger);
}

nlohmann::ordered_json& member_for(nlohmann::ordered_json& object, const std::string& name, KeyPlaces& places) {
  constexpr std::size_t kSearchedMax = 32;
  auto& members = object.get_ref<nlohmann::ordered_json::object_t&>();
  for (auto& [key, value] : std::span(members.data(), std::min(members.size(), kSearchedMax)))
    if (key == name) return value;
  if (members.size() >= kSearchedMax) {
    const auto [place, is_new] = places.emplace(name, members.size());
    if (!is_new) return members.data()[place->second].second;
  }
  if (members.size() == members.capacity()) grow_members(members);
  return members.emplace_back(name, nlohmann::ordered_json()).second;
}

template <class Json>
class TreeBuilder final : public JsonBuilder<TreeBuilder<Json>> {
 public:
  Json take() { return std::move(tree_); }

  bool key(std::string& name) override {
    next_ = &member_for(*open_.back().value, name, open_.back().places);
    return true;
  }

 private:
  friend JsonBuilder<TreeBuilder>;

  struct Open {
    Json* value = nullptr;
    KeyPlaces places = {};
  };

  Json& add(Json value) {
    if (open_.empty() || open_.back().value->is_object()) return *next_ = std::move(value);
    return open_.back().value->template get_ref<typename Json::array_t&>().emplace_back(std::move(value));
  }
  bool scalar(Json value) {
    add(std::move(value));
    return true;
  }
  bool open(nlohmann::json::value_t type) {
    Json& added = add(Json(type));
    open_.emplace_back().value = &added;
    return true;
  }
  bool close() {
    open_.pop_back();
    return true;
  }

  Json tree_;
  Json* next_ = &tree_;  // where the next value goes, unless it is in an array
  std::vector<Open> open_;
};

}  // namespace

Result<> scan_json(std::string_view text, const JsonLimits& limits, JsonHandler* handler) {
  if (text.size() > limits.bytes) return fail(Code::kTooLarge, "the JSON has more than {} bytes", limits.bytes);
  LimitedEvents events(text, limits, handler);
  if (!nlohmann::json::sax_parse(text, &events)) return std::unexpected(events.error());
  return {};
}

template <class Json>
Result<Json> parse_json(std::string_view text, const JsonLimits& limits) {
  TreeBuilder<Json> builder;
  KR_CHECK(scan_json(text, limits, &builder));
  return Result<Json>(std::in_place, builder.take());
}

template <class Json>
Result<Json> parse_json_object(std::string_view text, std::string_view what, const JsonLimits& limits) {
  Result<Json> parsed = parse_json<Json>(text, limits);
  if (parsed && parsed->is_object()) return parsed;
  return fail(Code::kInvalidArgument, "{} is not a valid JSON object{}", what,
              parsed ? std::string() : ": " + parsed.error().detail);
}

template <class Json>
Json json_or_null(std::string_view text) {
  TreeBuilder<Json> builder;
  return scan_json(text, {}, &builder) ? builder.take() : Json();
}

template Result<nlohmann::json> parse_json<nlohmann::json>(std::string_view, const JsonLimits&);
template Result<nlohmann::ordered_json> parse_json<nlohmann::ordered_json>(std::string_view, const JsonLimits&);
template Result<nlohmann::json> parse_json_object<nlohmann::json>(std::string_view, std::string_view,
                                                                  const JsonLimits&);
template Result<nlohmann::ordered_json> parse_json_object<nlohmann::ordered_json>(std::string_view, std::string_view,
                                                                                  const JsonLimits&);
template nlohmann::json json_or_null<nlohmann::json>(std::string_view);
template nlohmann::ordered_json json_or_null<nlohmann::ordered_json>(std::string_view);

}  // namespace kraken
