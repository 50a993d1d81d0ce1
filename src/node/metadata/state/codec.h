#pragma once
// How the structs of this folder become bytes: one list of fields per struct, used in both directions, so that encoder
// and decoder cannot part ways. For this folder and metadata::Client; the formats are in docs/formats/metadata.md.
//
// integers big-endian; times and durations 64-bit nanoseconds, never negative; digests, ids and push ids raw; strings
// and names with a 32-bit length; lists with a 32-bit count; optionals with a byte 0 or 1; enums one byte, checked.
// Threads: pure functions.

#include <algorithm>
#include <array>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "src/base/codec.h"
#include "src/node/metadata/state/commands.h"
#include "src/node/metadata/state/outcome.h"
#include "src/node/metadata/state/queries.h"
#include "src/node/metadata/state/rows.h"

namespace kraken::metadata::state::codec {

/// The first byte of an encoding is this plus the number of extensions that it includes (wire.h).
inline constexpr std::uint8_t kVersion = 1;
inline constexpr std::size_t kUsualBytes = 192;  // most rows, commands and outcomes take less

/// No time or duration is longer: 100 years, so that the sum of two still fits.
inline constexpr Duration kDurationMax = std::chrono::hours(24 * 365 * 100);

bool valid(BlobState state);
bool valid(TaskKind kind);
bool valid(Origin origin);
bool valid(TagAction action);
bool valid(Leftover kind);
bool valid(Admission admission);
bool valid(WalkStage stage);
bool valid(Expectation::Kind kind);
bool valid(Refusal refusal);

template <class T, class U>
concept Is = std::same_as<std::remove_const_t<T>, U>;

// The structs of this folder list their own fields. Those of src/core do not know this codec.
auto fields(auto& s) -> decltype(s.fields()) { return s.fields(); }
auto fields(Is<PushStamp> auto& s) { return std::tie(s.time_ms, s.cluster); }
auto fields(Is<TagVersion> auto& s) { return std::tie(s.push, s.seen); }
auto fields(Is<MetaInfo> auto& s) { return std::tie(s.digest, s.length, s.piece_length, s.piece_sums); }

auto extensions(auto& s) {
  if constexpr (requires { s.extensions(); })
    return s.extensions();
  else
    return std::tuple();
}

template <class T>
concept Struct = requires(T& value) { fields(value); };
template <class T>
concept Enum = std::is_enum_v<T>;

class Put {
 public:
  explicit Put(Writer& out) : out_(out) {}
  void put(bool value) { out_.boolean(value); }
  void put(std::uint8_t value) { out_.u8(value); }
  void put(std::uint16_t value) { out_.u16(value); }
  void put(std::uint32_t value) { out_.u32(value); }
  void put(std::uint64_t value) { out_.u64(value); }
  void put(Duration value) { out_.i64(value.count()); }
  void put(const std::string& value) { out_.bytes(value); }
  void put(const Digest& value) { out_.raw(value.raw()); }
  void put(const StoreId& value) { out_.raw(value.raw()); }
  void put(const Repository& value) { out_.bytes(value.str()); }
  void put(const TagName& value) { out_.bytes(value.str()); }
  template <class Tag>
  void put(const Bytes20<Tag>& value) {
    out_.raw(value.raw());
  }
  template <Enum E>
  void put(E value) {
    out_.u8(static_cast<std::uint8_t>(value));
  }
  template <class T>
  void put(const std::optional<T>& value) {
    out_.boolean(value.has_value());
    if (value) put(*value);
  }
  template <class T>
  void put(const std::vector<T>& values) {
    out_.u32(static_cast<std::uint32_t>(values.size()));
    for (const T& value : values) put(value);
  }
  template <class Row>
  void put(RowFlags<Row> flags) {
    const bool has_provenance = flags.row.provenance.is_recorded();
    const TagMove* move = nullptr;
    if constexpr (Is<Row, TagRow>) move = flags.row.move.is_recorded() ? &flags.row.move : nullptr;
    out_.u8(static_cast<std::uint8_t>((flags.row.tombstone ? 1 : 0) | (has_provenance ? 2 : 0) | (move != nullptr ? 4 : 0)));
    if (has_provenance) put(flags.row.provenance);
    if (move != nullptr) put(*move);
  }
  template <Struct S>
  void put(const S& value) {
    std::apply([this](const auto&... field) { (this->put(field), ...); }, fields(value));
  }

 private:
  Writer& out_;
};

/// The least bytes that an item of a list takes, so that a false count cannot reserve memory.
template <class T>
constexpr std::size_t least_bytes() {
  if constexpr (std::same_as<T, Digest>)
    return 32;
  else if constexpr (std::same_as<T, StoreId>)
    return 16;
  else if constexpr (std::same_as<T, std::uint32_t> || std::same_as<T, BlobUser>)
    return 4;
  else if constexpr (std::same_as<T, std::string> || std::same_as<T, TagName> || std::same_as<T, Repository>)
    return 4;
  else if constexpr (std::same_as<T, PutSetting>)
    return 6;
  else if constexpr (std::same_as<T, PulledTag> || std::same_as<T, std::uint64_t> || std::same_as<T, RawRow>)
    return 8;
  else if constexpr (std::same_as<T, PushStamp> || std::same_as<T, TagPulled>)
    return 12;
  else if constexpr (std::same_as<T, PeerRecord> || std::same_as<T, NamedPeer>)
    return 50;
  else
    return 16;
}

/// After the first bad field the reader is rejected and every further field keeps its default.
class Get {
 public:
  explicit Get(Reader& in) : in_(in) {}
  void get(bool& value) { value = in_.boolean(); }
  void get(std::uint8_t& value) { value = in_.u8(); }
  void get(std::uint16_t& value) { value = in_.u16(); }
  void get(std::uint32_t& value) { value = in_.u32(); }
  void get(std::uint64_t& value) { value = in_.u64(); }
  void get(Duration& value);
  void get(std::string& value) { value = in_.bytes(); }
  void get(Digest& value);
  void get(StoreId& value);
  void get(Repository& value);
  void get(TagName& value);
  template <class Tag>
  void get(Bytes20<Tag>& value) {
    const std::string_view raw = in_.raw(20);
    if (!in_.ok()) return;
    if (auto parsed = Bytes20<Tag>::from_raw(raw))
      value = *parsed;
    else
      in_.reject();
  }
  template <Enum E>
  void get(E& value) {
    const E read = static_cast<E>(in_.u8());
    if (!in_.ok()) return;
    if (valid(read))
      value = read;
    else
      in_.reject();
  }
  template <class T>
  void get(std::optional<T>& value) {
    if (in_.boolean())
      get(value.emplace());
    else
      value.reset();
  }
  template <class T>
  void get(std::vector<T>& values) {
    const std::uint32_t items = in_.count(least_bytes<T>());
    values.clear();
    values.reserve(items);
    for (std::uint32_t i = 0; i < items && in_.ok(); ++i) get(values.emplace_back());
  }
  template <class Row>
  void get(RowFlags<Row> flags) {
    const std::uint8_t bits = in_.u8();
    flags.row.tombstone = (bits & 1) != 0;
    if (bits > (Is<Row, TagRow> ? 7 : 3)) in_.reject();
    const auto get_if = [&](int bit, auto& field) {
      if ((bits & bit) == 0) return;
      get(field);
      if (!field.is_recorded()) in_.reject();
    };
    get_if(2, flags.row.provenance);
    if constexpr (Is<Row, TagRow>) get_if(4, flags.row.move);
  }
  template <Struct S>
  void get(S& value) {
    std::apply([this](auto&&... field) { (this->get(field), ...); }, fields(value));
  }

 private:
  Reader& in_;
};

/// One alternative of a variant.
struct Type : Wire {
  std::uint8_t newest_version;  // of its encoding
};

template <class S>
inline constexpr Type kType{S::kWire, kVersion + std::tuple_size_v<decltype(extensions(std::declval<S&>()))>};

template <class... S>
consteval auto types_of(std::type_identity<std::variant<S...>>) {
  constexpr std::array<Type, sizeof...(S)> types{kType<S>...};
  static_assert(((std::ranges::count(types, S::kWire.type, &Type::type) == 1) && ...), "duplicate type number in kWire");
  return types;
}

/// Indexed like the variant.
template <class Variant>
inline constexpr auto kTypes = types_of(std::type_identity<Variant>());

/// Calls `each(version, extension)`, where `version` is the first encoding that includes the extension.
void for_each_extension(auto& value, [[maybe_unused]] auto each) {
  if constexpr (requires { value.extensions(); }) {
    std::uint8_t version = kVersion;
    std::apply([&](auto... extension) { (each(++version, extension), ...); }, value.extensions());
  }
}

struct Encoding {
  std::uint8_t version;
  bool is_new;  // the type, or an extension that is written, is marked as new
};

/// The shortest encoding that can represent the value.
template <class S>
Encoding encoding_of(const S& value) {
  Encoding encoding{.version = kVersion, .is_new = S::kWire.is_new};
  bool is_new = encoding.is_new;  // an empty extension is written too, if a later one is used
  for_each_extension(value, [&]<class T>(std::uint8_t version, Extension<T> extension) {
    is_new = is_new || extension.is_new;
    if (extension.field != T{}) encoding = {.version = version, .is_new = is_new};
  });
  return encoding;
}

/// A command, query or answer.
template <class S>
std::string encode_message(const S& message) {
  Writer out(kUsualBytes);
  const std::uint8_t version = encoding_of(message).version;
  out.u8(version).u8(S::kWire.type);
  Put(out).put(message);
  for_each_extension(message, [&](std::uint8_t added_in, auto extension) {
    if (added_in <= version) Put(out).put(extension.field);
  });
  return std::move(out).take();
}

/// Reads what follows a message's version and type.
void get_body(Reader& in, std::uint8_t version, auto& message) {
  Get(in).get(message);
  for_each_extension(message, [&](std::uint8_t added_in, auto extension) {
    if (added_in <= version) Get(in).get(extension.field);
  });
}

/// Empty unless the bytes are a valid S; decode_variant tells what else they are.
template <class S>
std::optional<S> decode_message(std::string_view bytes) {
  Reader in(bytes);
  const std::uint8_t version = in.u8();
  if (in.u8() != S::kWire.type || version < kVersion || version > kType<S>.newest_version) return std::nullopt;
  S message{};
  get_body(in, version, message);
  if (!in.finish(S::kWire.name)) return std::nullopt;
  return message;
}

template <class Variant>
std::string encode_variant(const Variant& value) {
  return std::visit([](const auto& message) { return encode_message(message); }, value);
}

template <class Variant, std::size_t I = 0>
Variant nth_alternative(std::size_t index) {
  if constexpr (I + 1 < std::variant_size_v<Variant>) {
    if (index != I) return nth_alternative<Variant, I + 1>(index);
  }
  return Variant(std::in_place_index<I>);
}

/// For a command, the error text becomes part of its stored outcome and must not change.
template <class Variant>
Result<Variant> decode_variant(std::string_view bytes, std::string_view what) {
  const auto& types = kTypes<Variant>;
  Reader in(bytes);
  const std::uint8_t version = in.u8();
  const std::uint8_t number = in.u8();
  if (!in.ok()) return fail(Code::kCorrupt, "{}: {} bytes are too few", what, bytes.size());
  std::size_t index = 0;
  while (index < types.size() && types[index].type != number) ++index;
  if (index == types.size()) return fail(Code::kUnsupported, "{}: type {} is not known here", what, number);
  if (version < kVersion || version > types[index].newest_version) return fail(Code::kUnsupported, "{}: version {} is not known here", what, version);
  Variant value = nth_alternative<Variant>(index);
  std::visit([&](auto& message) { get_body(in, version, message); }, value);
  KR_CHECK(in.finish(what));
  return value;
}

template <class S>
std::string encode_struct(const S& value) {
  Writer out(kUsualBytes);
  out.u8(kVersion);
  Put(out).put(value);
  return std::move(out).take();
}

template <class S>
Result<S> decode_struct(std::string_view bytes, std::string_view what) {
  Reader in(bytes);
  const std::uint8_t version = in.u8();
  if (!in.ok()) return fail(Code::kCorrupt, "{}: empty", what);
  if (version != kVersion) return fail(Code::kUnsupported, "{}: version {} is not known here", what, version);
  S value;
  Get(in).get(value);
  KR_CHECK(in.finish(what));
  return value;
}

}  // namespace kraken::metadata::state::codec
