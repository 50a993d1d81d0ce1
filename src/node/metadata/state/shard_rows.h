#pragma once
// Typed reads of one shard's tables. An error names the row that could not be read. Threads: as the view.

#include <functional>
#include <vector>

#include "src/node/metadata/state/tables.h"

namespace kraken::metadata::state {

/// Decodes a stored row of the table T, and returns `visit(parts of the key..., row)`. A good Result<> is true.
template <class T>
Result<bool> visit_row(std::string_view key, std::string_view value, auto&& visit) {
  auto parts = T::parse(key);
  auto row = parts ? T::decode(value) : fail(Code::kCorrupt, "invalid key");
  if (!row) return std::unexpected(in_row(T::kFamily, key, row.error()));
  auto visited = std::apply([&](auto&... part) { return visit(std::move(part)..., *std::move(row)); }, *parts);
  if constexpr (std::same_as<decltype(visited), Result<>>) {
    KR_CHECK(std::move(visited));
    return true;
  } else {
    return visited;
  }
}

class ShardRows {
 public:
  /// `view` outlives it.
  ShardRows(const kv::View& view, kv::ShardId shard) : view_(view), shard_(shard) {}

  template <class T>
  Result<std::optional<typename T::Row>> get(const T& table, const T::Key& key = {}) const {
    return table.get(view_, shard_, key);
  }

  template <class T>
  Result<bool> has(const T& table, const T::Key& key = {}) const {
    KR_TRY(const auto bytes, bytes_at(table.kFamily, table.key(shard_, key)));
    return bytes.has_value();
  }

  /// The rows whose keys start with these parts.
  template <class T>
  Range<T> range(const T& table, const auto&... leading) const {
    return table.range(shard_, leading...);
  }

  Result<bool> any(const KeyRange& range) const;

  /// Calls `each(parts of the key..., row)` until it returns false or an error.
  template <class T>
  Result<> scan(const Range<T>& range, auto each) const {
    return scan_bytes(range, [&](auto key, auto value) { return visit_row<T>(key, value, each); });
  }

  /// The first `limit` valid keys.
  template <class T>
  Result<std::vector<typename T::Parts>> keys(const Range<T>& range, std::size_t limit = SIZE_MAX) const {
    std::vector<typename T::Parts> found;
    KR_CHECK(scan_bytes(range, [&](std::string_view key, std::string_view) {
      if (auto parts = T::parse(key)) found.push_back(*std::move(parts));
      return found.size() < limit;
    }));
    return found;
  }

  /// The last part of each of those keys.
  template <class T, std::size_t Last = std::tuple_size_v<typename T::Parts> - 1,
            class Part = std::tuple_element_t<Last, typename T::Parts>>
  Result<std::vector<Part>> last_parts(const Range<T>& range, std::size_t limit = SIZE_MAX) const {
    KR_TRY(auto all, keys(range, limit));
    std::vector<Part> found;
    for (auto& parts : all) found.push_back(std::get<Last>(std::move(parts)));
    return found;
  }

  // For keys that arrive as bytes, and for rows that may be damaged.
  using EachRow = std::function<Result<bool>(std::string_view key, std::string_view value)>;
  Result<> scan_bytes(const KeyRange& range, const EachRow& each) const;
  Result<std::optional<std::string>> bytes_at(kv::Family family, std::string_view key) const;

 private:
  const kv::View& view_;
  kv::ShardId shard_;
};

}  // namespace kraken::metadata::state
