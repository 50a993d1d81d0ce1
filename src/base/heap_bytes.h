#pragma once
// Estimates what a value holds on the heap. A struct names the members that hold something:
//
//   auto owned() const { return std::tie(name, groups); }
//
// What a shared_ptr points to counts in full for each holder. Threads: pure functions.

#include <cstddef>
#include <string>
#include <tuple>
#include <type_traits>

#include "src/base/error.h"

namespace kraken {

/// What the allocator's size classes add to a block, on average.
inline constexpr std::size_t kBlockOverheadBytes = 16;

template <class T>
std::size_t heap_bytes(const T& value) {
  if constexpr (requires { std::tuple_size<T>::value; }) {
    return std::apply([](const auto&... parts) { return (std::size_t{0} + ... + kraken::heap_bytes(parts)); }, value);
  } else if constexpr (std::is_trivially_copyable_v<T>) {
    return 0;
  } else if constexpr (std::is_same_v<T, std::string>) {
    return value.capacity() > std::string().capacity() ? value.capacity() + kBlockOverheadBytes : 0;
  } else if constexpr (std::is_same_v<T, Error>) {
    return kraken::heap_bytes(value.detail);
  } else if constexpr (requires { value.owned(); }) {
    return kraken::heap_bytes(value.owned());
  } else if constexpr (std::is_same_v<T, Result<>>) {
    return value ? 0 : kraken::heap_bytes(value.error());
  } else if constexpr (requires { value.error(); }) {
    return value ? kraken::heap_bytes(*value) : kraken::heap_bytes(value.error());
  } else if constexpr (requires { value.has_value(); }) {
    return value ? kraken::heap_bytes(*value) : 0;
  } else if constexpr (requires { value.use_count(); }) {
    return value ? sizeof(*value) + 2 * kBlockOverheadBytes + kraken::heap_bytes(*value) : 0;
  } else {
    static_assert(requires { value.begin(); }, "give the type `owned`, or tell its size to the cache");
    using Item = typename T::value_type;
    std::size_t bytes = 0;
    if constexpr (requires { value.capacity(); }) {
      bytes = value.capacity() * sizeof(Item);
    } else {
      bytes = value.size() * (sizeof(Item) + 4 * sizeof(void*));  // the nodes of a tree
    }
    if constexpr (!std::is_trivially_copyable_v<Item>)
      for (const Item& item : value) bytes += kraken::heap_bytes(item);
    return bytes;
  }
}

}  // namespace kraken
