#pragma once
// A snapshot that keeps the rows it was asked for: a fleet asks for the same few tags again and again, and a
// snapshot's rows never change. Scans go to the snapshot.
// Bounded: kRows rows of at most kRowBytes; when there is no room, all are forgotten.
// Errors: the snapshot's, which are not kept. Threads: any.

#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "storage/kv/view.h"

namespace kraken::kv {

class CachedSnapshot final : public View {
 public:
  static constexpr std::size_t kRows = 4'096;
  static constexpr std::size_t kRowBytes = 512;  // of key and value

  explicit CachedSnapshot(std::unique_ptr<const View> snapshot) : snapshot_(std::move(snapshot)) {}

  Result<std::optional<std::string>> get(Family family, std::string_view key) const override;
  Result<> scan(Family family, std::string_view from, std::string_view to, bool reverse,
                const Each& each) const override {
    return snapshot_->scan(family, from, to, reverse, each);
  }

 private:
  struct Hash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  /// No value: there is no such row.
  using Rows = boost::unordered_flat_map<std::string, std::optional<std::string>, Hash, std::equal_to<>>;

  const std::unique_ptr<const View> snapshot_;
  mutable std::mutex mutex_;  // guards the rest; not held while the snapshot is read
  mutable std::array<Rows, kFamilies> rows_;
  mutable std::size_t count_ = 0;
};

}  // namespace kraken::kv
