#pragma once
// How a component gets a value that follows the policy (live.h). Threads: any.

#include <functional>
#include <memory>

namespace kraken::policy {

template <class T>
using Latest = std::function<std::shared_ptr<const T>()>;

/// For a value that never changes.
template <class T>
Latest<T> fixed(T value) {
  return [shared = std::make_shared<const T>(std::move(value))] { return shared; };
}

}  // namespace kraken::policy
