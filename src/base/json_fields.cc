#include "src/base/json_fields.h"

#include <ranges>
#include <vector>

namespace kraken::json_fields {
namespace {

/// Appends each member to its object, without searching for an earlier one with the same key.
class DocumentBuilder final : public Json::json_sax_t {
 public:
  Json document;
  bool is_too_deep = false;

  bool null() override { return scalar(nullptr); }
  bool boolean(bool value) override { return scalar(value); }
  bool number_integer(number_integer_t value) override { return scalar(value); }
  bool number_unsigned(number_unsigned_t value) override { return scalar(value); }
  bool number_float(number_float_t value, const string_t& /*text*/) override { return scalar(value); }
  bool string(string_t& value) override { return scalar(value); }
  bool binary(binary_t& /*value*/) override { return false; }
  bool start_object(std::size_t /*size*/) override { return open(Json::value_t::object); }
  bool start_array(std::size_t /*size*/) override { return open(Json::value_t::array); }
  bool end_object() override { return close(); }
  bool end_array() override { return close(); }
  bool key(string_t& name) override {
    auto& members = open_.back()->get_ref<Json::object_t&>();
    if (members.size() == members.capacity()) grow(members);
    members.emplace_back(name, Json());
    return true;
  }
  bool parse_error(std::size_t /*position*/, const std::string& /*token*/, const Json::exception& /*error*/) override {
    return false;
  }

 private:
  static constexpr std::size_t kDepthMax = 72;  // a manifest may have 64 levels, and a list of referrers adds some

  /// The vector would copy the values, since its keys are constant.
  static void grow(Json::object_t& members) {
    Json::object_t larger;
    larger.reserve(2 * members.size() + 4);
    for (auto& [name, value] : members) larger.emplace_back(name, std::move(value));
    members.swap(larger);
  }

  Json& add(Json value) {
    if (open_.empty()) return document = std::move(value);
    Json& parent = *open_.back();
    if (parent.is_array()) return parent.get_ref<Json::array_t&>().emplace_back(std::move(value));
    return parent.get_ref<Json::object_t&>().back().second = std::move(value);
  }
  bool scalar(Json value) {
    add(std::move(value));
    return true;
  }
  bool open(Json::value_t type) {
    open_.push_back(&add(Json(type)));
    is_too_deep = open_.size() > kDepthMax;
    return !is_too_deep;
  }
  bool close() {
    open_.pop_back();
    return true;
  }

  std::vector<Json*> open_;
};

}  // namespace

Result<Json> parse_document(std::string_view text) {
  DocumentBuilder builder;
  if (Json::sax_parse(text, &builder)) return Result<Json>(std::in_place, std::move(builder.document));
  return fail(Code::kProtocol, "{}", builder.is_too_deep ? "the JSON is nested too deeply" : "expected a JSON object");
}

const Json* find_member(const Json& object, std::string_view key) {
  for (const auto& [name, value] : std::views::reverse(object.get_ref<const Json::object_t&>()))
    if (name == key) return &value;
  return nullptr;
}

}  // namespace kraken::json_fields
