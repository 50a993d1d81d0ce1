#pragma once
// A message is a struct that travels as a JSON object. It lists its members once, and their names are the keys:
//
//   void fields(this auto& s, auto each) { KR_REQUIRED(name, up) KR_SPARSE(error) }
//
// Members are read in that order, so later ones may depend on earlier ones. Unknown keys are ignored. A type with `str`
// and `parse` travels as a string. A type with `wire` and `from_wire` travels as what `wire` returns, which is how an
// odd encoding or a check is added. One source file per API includes json_fields.h and instantiates the functions below
// with KR_MESSAGES. Threads: pure functions.

#include <boost/preprocessor/seq/for_each.hpp>
#include <boost/preprocessor/stringize.hpp>
#include <boost/preprocessor/variadic/to_seq.hpp>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/error.h"
#include "src/base/json_limits.h"

namespace kraken {

enum class Presence : std::uint8_t {
  kRequired,  // always written, an empty optional as null; a message without it is invalid
  kSparse,    // omitted while it is empty, zero or false
  kAdded,     // always written, but a message may lack it; never for a value whose default would mean "healthy"
  kNullable,  // sparse, and null counts as missing; Go writes null for an empty list or pointer
};

/// Valid JSON that is passed on without being interpreted.
struct RawJson {
  std::string text{};
};

/// For JSON that others wrote: a value that does not have this type stays the default, and the message stays valid.
template <class T>
struct Lenient {
  static constexpr bool kIsLenient = true;
  T value{};
};

template <class T>
std::string message_text(const T& message, int indent = -1);
/// kProtocol names the key that is missing or has the wrong type. Other errors are those of scan_json (json.h).
template <class T>
Result<T> parse_message(std::string_view text, const JsonLimits& limits = {});

}  // namespace kraken

#define KR_FOR_EACH(macro, data, ...) BOOST_PP_SEQ_FOR_EACH(macro, data, BOOST_PP_VARIADIC_TO_SEQ(__VA_ARGS__))
#define KR_MESSAGE_FIELD(r, presence, name) each(BOOST_PP_STRINGIZE(name), s.name, ::kraken::Presence::presence);
#define KR_REQUIRED(...) KR_FOR_EACH(KR_MESSAGE_FIELD, kRequired, __VA_ARGS__)
#define KR_SPARSE(...) KR_FOR_EACH(KR_MESSAGE_FIELD, kSparse, __VA_ARGS__)
#define KR_ADDED(...) KR_FOR_EACH(KR_MESSAGE_FIELD, kAdded, __VA_ARGS__)
#define KR_NULLABLE(...) KR_FOR_EACH(KR_MESSAGE_FIELD, kNullable, __VA_ARGS__)
