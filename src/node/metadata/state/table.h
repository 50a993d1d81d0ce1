#pragma once
// Table: one kind of row. tables.h declares them all, and tables.cc instantiates their members. Threads: pure
// functions.

#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "src/node/metadata/state/declaration.h"
#include "src/node/metadata/state/keys.h"
#include "storage/kv/keys.h"
#include "storage/kv/view.h"

namespace kraken::metadata::state {

/// The value of a row whose key says everything.
struct NoValue {};

/// Consecutive rows of the table T.
template <class T>
struct Range : KeyRange {
  using KeyRange::KeyRange;
  void start_at(const T::Key& key) { skip_to(T::key(kv::shard_of_key(from), key)); }
  void start_after(const T::Key& key) { skip_to(T::key(kv::shard_of_key(from), key) + '\0'); }
};

/// `Value` is a struct of rows.h, NoValue, or a std::string of raw bytes. An empty std::optional has no bytes.
template <kv::Family Family, std::uint8_t Kind, class Shape, class Value>
struct Table {
  static constexpr kv::Family kFamily = Family;
  static constexpr std::uint8_t kKind = Kind;
  using Key = Shape;
  using Parts = Key::Parts;
  using Row = Value;

  RequiredText name;
  RequiredText about;
  RequiredText shown;  // by `kraken inspect`: a format string for the key's parts
  InBackups backup;
  RequiredText ends;  // what removes such a row

  static std::string key(kv::ShardId shard, const Key& key);
  /// None for bytes that are no key of this table.
  static std::optional<Parts> parse(std::string_view key);
  static std::string encode(const Row& row);
  /// Any bytes give a row, kCorrupt or kUnsupported.
  static Result<Row> decode(std::string_view bytes);
  static Result<std::optional<Row>> get(const kv::View& view, kv::ShardId shard, const Key& key);

  /// The rows whose keys start with these parts.
  template <class... Leading>
  static Range<Table> range(kv::ShardId shard, const Leading&... leading) {
    return {Family, prefix(shard, std::index_sequence_for<Leading...>(), leading...)};
  }

 private:
  template <std::size_t... I>
  static std::string prefix(kv::ShardId shard, std::index_sequence<I...> /*indexes*/,
                            const std::tuple_element_t<I, Parts>&... parts) {
    Writer bytes(64);
    bytes.u16(shard.value()).u8(Kind);
    (append_part(bytes, parts), ...);
    return bytes.take();
  }
};

}  // namespace kraken::metadata::state
