#pragma once
// Bounds a list that a service sends in pages. The service chooses the size of its pages, so their number is no limit.
// Threads: one at a time.

#include <cstdint>

#include "src/base/error.h"

namespace kraken::backend {

/// The most tags of a repository, or referrers of a manifest, that an upstream may list.
inline constexpr std::size_t kUpstreamNamesMax = 200'000;

class ListingBounds {
 public:
  struct Limits {
    std::uint64_t items = 10'000'000;
    std::uint64_t bytes = 1 << 30;
    /// Pages in a row that bring nothing new. A store sends them while it passes deleted keys, and a faulty one
    /// forever.
    std::uint64_t idle_pages = 10'000;
  };

  ListingBounds() = default;
  explicit ListingBounds(Limits limits) : limits_(limits) {}

  /// kTooLarge names the limit that has been passed. kProtocol: the list does not advance.
  Result<> add_page(std::uint64_t new_items, std::uint64_t bytes, std::string_view list) {
    items_ += new_items;
    bytes_ += bytes;
    idle_pages_ = new_items > 0 ? 0 : idle_pages_ + 1;
    if (items_ > limits_.items)
      return fail(Code::kTooLarge, "the list {} exceeds the limit of {} entries", list, limits_.items);
    if (bytes_ > limits_.bytes)
      return fail(Code::kTooLarge, "the list {} exceeds the limit of {} bytes", list, limits_.bytes);
    if (idle_pages_ > limits_.idle_pages)
      return fail(Code::kProtocol, "the list {} does not end: {} pages in a row have nothing new", list, idle_pages_);
    return {};
  }

 private:
  Limits limits_;
  std::uint64_t items_ = 0;
  std::uint64_t bytes_ = 0;
  std::uint64_t idle_pages_ = 0;
};

}  // namespace kraken::backend
