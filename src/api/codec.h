#pragma once
// How values travel in paths, queries, headers and bodies. Clients and servers share these functions, so they cannot
// disagree. Threads: pure functions.

#include <limits>
#include <optional>
#include <ranges>
#include <string>
#include <vector>

#include "http/headers.h"
#include "src/base/message.h"

namespace kraken::api {

/// A type that is its own codec, such as a Digest.
template <class T>
concept Textual = requires(const T& value) {
  value.str();
  T::parse(std::string_view());
};
/// A type that writes and parses its own JSON, such as a TorrentInfo.
template <class T>
concept OwnJson = requires(const T& value) {
  { value.json() } -> std::same_as<std::string>;
  T::parse(std::string_view());
};
template <class T>
concept HasFields = requires(T& value) { value.fields(0); };
/// `headers` lists members as `fields` does, under the names of their headers. A bool is true if its header is present.
/// A parameter may be a string_view, which then points into the request.
template <class T>
concept HasHeaders = requires(T& value) { value.headers(0); };

/// A flag that is written as 1 or 0.
struct Bit {
  bool is_set = false;

  static Result<Bit> parse(std::string_view text) { return Bit{text == "1"}; }
  std::string str() const { return is_set ? "1" : "0"; }
  friend bool operator==(const Bit&, const Bit&) = default;
};

/// A flag that is exactly `true` or `false`, where a bool also takes `yes` and `on`. An empty one is false.
struct Flag {
  bool is_set = false;

  std::string str() const { return is_set ? "true" : "false"; }
  friend bool operator==(const Flag&, const Flag&) = default;
};

/// A parameter whose error begins with "parse <name>", as Uber Kraken's does.
template <Textual T>
struct UberText {
  T value{};

  std::string str() const { return value.str(); }
};

/// JSON that was rendered before, and whose bytes must arrive unchanged.
struct VerbatimJson {
  std::string text{};

  static Result<VerbatimJson> parse(std::string_view bytes) { return VerbatimJson{std::string(bytes)}; }
  std::string json() const { return text; }
};

template <Textual T>
struct CommaList {
  std::vector<T> items{};

  static Result<CommaList> parse(std::string_view text) {
    CommaList list;
    for (const auto part : std::views::split(text, ',')) {
      KR_TRY(list.items.emplace_back(), T::parse(std::string_view(part.begin(), part.end())));
    }
    return list;
  }
  std::string str() const {
    std::string text;
    for (const T& item : items) text += (text.empty() ? "" : ",") + item.str();
    return text;
  }
  friend bool operator==(const CommaList&, const CommaList&) = default;
};

/// Calls `take` with the text of a parameter or header, unless it is to be omitted.
template <class T>
void write_parameter(const T& value, [[maybe_unused]] Presence presence, auto take) {
  if constexpr (requires { value.has_value(); }) {
    if (value) api::write_parameter(*value, Presence::kRequired, take);
  } else {
    if constexpr (requires { value == T(); }) {
      if (presence == Presence::kSparse && value == T()) return;
    }
    if constexpr (requires { value.str(); }) {
      take(value.str());
    } else if constexpr (std::is_same_v<T, std::string>) {
      take(value);
    } else {
      take(fmt::to_string(value));
    }
  }
}

Result<> read_parameter(const char* name, std::string text, std::string& value);
Result<> read_parameter(const char* name, const std::string& text, bool& value);
Result<> read_parameter(const char* name, const std::string& text, Flag& value);
Result<std::uint64_t> read_number(const char* name, const std::string& text, std::uint64_t max);
template <std::unsigned_integral T>
Result<> read_parameter(const char* name, const std::string& text, T& value) {
  KR_TRY(const std::uint64_t number, read_number(name, text, std::numeric_limits<T>::max()));
  value = static_cast<T>(number);
  return {};
}
template <Textual T>
Result<> read_parameter(const char* /*name*/, const std::string& text, T& value) {
  KR_TRY(value, T::parse(text));
  return {};
}
template <class T>
Result<> read_parameter(const char* name, const std::string& text, UberText<T>& parameter) {
  auto parsed = T::parse(text);
  if (!parsed) return fail(Code::kInvalidArgument, "parse {}: {}", name, parsed.error().detail);
  parameter.value = *std::move(parsed);
  return {};
}
template <class T>
Result<> read_parameter(const char* name, std::string text, std::optional<T>& value) {
  if constexpr (Textual<T>) {
    KR_TRY(value, T::parse(text));
    return {};
  } else {
    return api::read_parameter(name, std::move(text), value.emplace());
  }
}

template <HasHeaders T>
void write_headers(const T& message, http::Headers& headers) {
  message.headers(
      [&]<class Member>(const char* name, const Member& value, [[maybe_unused]] Presence presence = Presence::kSparse) {
        if constexpr (std::is_same_v<Member, bool>) {
          if (value) headers.set(name, "1");
        } else {
          api::write_parameter(value, presence, [&](std::string text) { headers.set(name, std::move(text)); });
        }
      });
}

/// kInvalidArgument names the first header that is missing or malformed.
template <HasHeaders T>
Result<> read_headers(const http::Headers& headers, T& message) {
  Result<> read;
  message.headers(
      [&]<class Member>(const char* name, Member& value, [[maybe_unused]] Presence presence = Presence::kSparse) {
        if constexpr (std::is_same_v<Member, bool>) {
          value = headers.has(name);
        } else if constexpr (std::is_same_v<Member, std::string_view>) {
          value = headers.first(name);
        } else if (read && headers.has(name)) {
          read = api::read_parameter(name, std::string(headers.first(name)), value);
        } else if (read && presence == Presence::kRequired) {
          read = fail(Code::kInvalidArgument, "missing {} header", name);
        }
      });
  return read;
}

/// A body is a string, a Textual, an OwnJson, a RawJson or a message (src/base/message.h).
template <class T>
inline constexpr bool kIsJson = !std::is_same_v<T, std::string> && !Textual<T>;
inline constexpr const char *kJsonType = "application/json", *kTextType = "text/plain; charset=utf-8";

template <class T>
std::string write_body(const T& body, [[maybe_unused]] int indent = -1) {
  if constexpr (std::is_same_v<T, std::string>) {
    return body;
  } else if constexpr (std::is_same_v<T, RawJson>) {
    return body.text;
  } else if constexpr (Textual<T>) {
    return body.str();
  } else if constexpr (OwnJson<T>) {
    return body.json();
  } else {
    return message_text(body, indent);
  }
}

template <class T>
Result<T> read_body(std::string text) {
  if constexpr (std::is_same_v<T, std::string>) {
    return text;
  } else if constexpr (std::is_same_v<T, RawJson>) {
    return RawJson{std::move(text)};
  } else if constexpr (Textual<T> || OwnJson<T>) {
    return T::parse(text);
  } else {
    return parse_message<T>(text);
  }
}

}  // namespace kraken::api
