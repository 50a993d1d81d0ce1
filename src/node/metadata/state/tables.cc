#include "src/node/metadata/state/tables.h"

#include <algorithm>
#include <vector>

#include "src/base/message.h"
#include "src/node/metadata/state/codec.h"

namespace kraken::metadata::state {
namespace {

consteval bool are_tables_valid() {
  std::vector<std::pair<kv::Family, std::uint8_t>> places;
  bool is_valid = true;
  for_each_table([&](const auto& table) {
    const std::pair place(table.kFamily, table.kKind);
    // Kind 00 belongs to consensus/group.
    is_valid = is_valid && table.kKind != 0 && !std::ranges::contains(places, place);
    places.push_back(place);
  });
  return is_valid;
}
static_assert(are_tables_valid(), "each table needs a kind of its own in its family");

// Instead of codec::kVersion: the name it was pushed by follows.
constexpr std::uint8_t kNamedReferrer = 2;

std::string encode_value(const auto& row) { return codec::encode_struct(row); }
std::string encode_value(const NoValue& /*row*/) { return {}; }
std::string encode_value(const std::string& bytes) { return bytes; }
template <class Row>
std::string encode_value(const std::optional<Row>& row) {
  return row ? encode_value(*row) : "";
}
std::string encode_value(const ReferrerRow& row) {
  if (row.pushed_as.empty()) return codec::encode_struct(row);
  Writer out(codec::kUsualBytes);
  out.u8(kNamedReferrer);
  codec::Put(out).put(row);
  codec::Put(out).put(row.pushed_as);
  return out.take();
}

template <class Row>
using As = std::type_identity<Row>;

template <class Row>
Result<Row> decode_value(std::string_view bytes, As<Row> /*type*/) {
  return codec::decode_struct<Row>(bytes, "row");
}
Result<NoValue> decode_value(std::string_view /*bytes*/, As<NoValue> /*type*/) { return {}; }
Result<std::string> decode_value(std::string_view bytes, As<std::string> /*type*/) { return std::string(bytes); }
template <class Row>
Result<std::optional<Row>> decode_value(std::string_view bytes, As<std::optional<Row>> /*type*/) {
  if (bytes.empty()) return std::nullopt;
  KR_TRY(Row row, decode_value(bytes, As<Row>()));
  return row;
}
Result<ReferrerRow> decode_value(std::string_view bytes, As<ReferrerRow> /*type*/) {
  Reader in(bytes);
  if (in.u8() != kNamedReferrer) return codec::decode_struct<ReferrerRow>(bytes, "row");
  ReferrerRow row;
  codec::Get(in).get(row);
  codec::Get(in).get(row.pushed_as);
  KR_CHECK(in.finish("row"));
  return row;
}

}  // namespace

template <kv::Family Family, std::uint8_t Kind, class Shape, class Value>
std::string Table<Family, Kind, Shape, Value>::key(kv::ShardId shard, const Key& key) {
  return std::apply(
      [&]<class... Part>(const Part&... parts) { return prefix(shard, std::index_sequence_for<Part...>(), parts...); },
      key.parts);
}

template <kv::Family Family, std::uint8_t Kind, class Shape, class Value>
auto Table<Family, Kind, Shape, Value>::parse(std::string_view key) -> std::optional<Parts> {
  Reader in(key);
  in.u16();
  if (in.u8() != Kind) return std::nullopt;
  Parts parts;
  std::apply([&](auto&... part) { (read_part(in, part), ...); }, parts);
  if (!in.ok() || !in.empty()) return std::nullopt;
  return parts;
}

template <kv::Family Family, std::uint8_t Kind, class Shape, class Value>
std::string Table<Family, Kind, Shape, Value>::encode(const Row& row) {
  return encode_value(row);
}

template <kv::Family Family, std::uint8_t Kind, class Shape, class Value>
Result<Value> Table<Family, Kind, Shape, Value>::decode(std::string_view bytes) {
  return decode_value(bytes, As<Row>());
}

template <kv::Family Family, std::uint8_t Kind, class Shape, class Value>
Result<std::optional<Value>> Table<Family, Kind, Shape, Value>::get(const kv::View& view, kv::ShardId shard,
                                                                    const Key& parts) {
  const std::string place = key(shard, parts);
  const auto bytes = view.get(Family, place);
  if (!bytes) return std::unexpected(in_row(Family, place, bytes.error()));
  if (!*bytes) return std::optional<Row>();
  auto row = decode(**bytes);
  if (!row) return std::unexpected(in_row(Family, place, row.error()));
  return std::optional<Row>(std::in_place, *std::move(row));
}

#define KR_INSTANTIATE_TABLE(r, data, table) \
  template struct Table<table.kFamily, table.kKind, decltype(table)::Key, decltype(table)::Row>;
KR_FOR_EACH(KR_INSTANTIATE_TABLE, , KR_TABLES)

}  // namespace kraken::metadata::state
