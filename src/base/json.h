#pragma once
// Reads JSON. Everything goes through scan_json, and tests/lint/include_rules.py forbids other ways. JSON of a fixed
// shape is better read as a message (message.h). Threads: pure functions.

#include <nlohmann/json.hpp>
#include <string_view>

#include "src/base/error.h"
#include "src/base/json_limits.h"

namespace kraken {

/// Receives the parts of a document in their order. Its `binary` and `parse_error` are never called.
class JsonHandler : public nlohmann::json::json_sax_t {
 public:
  bool binary(binary_t& /*value*/) final { return false; }
  bool parse_error(std::size_t /*position*/, const std::string& /*token*/,
                   const nlohmann::json::exception& /*error*/) final {
    return false;
  }
};

/// For a handler that builds a tree. Besides `key`, it has `scalar(value)`, `open(type)` and `close()`.
template <class Builder>
class JsonBuilder : public JsonHandler {
 public:
  bool null() final { return builder().scalar(nullptr); }
  bool boolean(bool value) final { return builder().scalar(value); }
  bool number_integer(number_integer_t value) final { return builder().scalar(value); }
  bool number_unsigned(number_unsigned_t value) final { return builder().scalar(value); }
  bool number_float(number_float_t value, const string_t& /*text*/) final { return builder().scalar(value); }
  bool string(string_t& value) final { return builder().scalar(value); }
  bool start_object(std::size_t /*size*/) final { return builder().open(nlohmann::json::value_t::object); }
  bool start_array(std::size_t /*size*/) final { return builder().open(nlohmann::json::value_t::array); }
  bool end_object() final { return builder().close(); }
  bool end_array() final { return builder().close(); }

 private:
  Builder& builder() { return static_cast<Builder&>(*this); }
};

/// Stops at the first limit, which the error names. kTooLarge for bytes and values; kProtocol for depth and syntax.
/// No error quotes the text, which may hold a secret. Without a handler, it only checks.
Result<> scan_json(std::string_view text, const JsonLimits& limits, JsonHandler* handler = nullptr);

// `Json` is nlohmann::json, or nlohmann::ordered_json. Of two equal keys, the last one counts.

template <class Json = nlohmann::json>
Result<Json> parse_json(std::string_view text, const JsonLimits& limits = {});

/// For what a user has supplied: kInvalidArgument, which names `what` and the cause.
template <class Json = nlohmann::json>
Result<Json> parse_json_object(std::string_view text, std::string_view what, const JsonLimits& limits = {});

/// For a caller that checks the shape, and treats text that cannot be read like a wrong one.
template <class Json = nlohmann::json>
Json json_or_null(std::string_view text);

}  // namespace kraken
