// The newest release cannot learn another command, extension, query or answer, so whatever it lacks must be marked
// `is_new`. These lists change only at a release, which removes the marks.

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "src/node/metadata/state/commands.h"
#include "src/node/metadata/state/queries.h"

namespace kraken::metadata::state::released {
namespace {

/// Sorted type numbers of what is not marked as new.
struct Unmarked {
  std::vector<int> types;
  std::vector<int> extensions;  // a type's number, once for each of its extensions
};

template <class T>
void record(Unmarked& unmarked) {
  if (T::kWire.is_new) return;
  unmarked.types.push_back(T::kWire.type);
  if constexpr (requires(T value) { value.extensions(); }) {
    const auto add = [&](bool is_new) {
      if (!is_new) unmarked.extensions.push_back(T::kWire.type);
    };
    T value;
    std::apply([&](auto... extension) { (add(extension.is_new), ...); }, value.extensions());
  }
}

template <class... T>
Unmarked unmarked_in(std::type_identity<std::variant<T...>>) {
  Unmarked unmarked;
  (record<T>(unmarked), ...);
  std::ranges::sort(unmarked.types);
  std::ranges::sort(unmarked.extensions);
  return unmarked;
}

TEST(ReleasedVersions, GainNoCommands) {
  const Unmarked unmarked = unmarked_in(std::type_identity<Command>());
  const std::vector<int> types{1,  2,  3,  5,  6,  7,  10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22,
                               23, 32, 33, 34, 35, 36, 37, 38, 40, 41, 42, 43, 44, 48, 49, 50, 51, 61, 62,
                               64, 65, 66, 67, 68, 69, 70, 71, 80, 81, 82, 83, 84, 85, 86, 87, 88, 89, 90};
  const std::vector<int> extensions{5,  16, 19, 21, 32, 32, 32, 32, 32, 33, 33, 33, 33, 34, 34, 34, 34, 35,
                                    35, 37, 37, 37, 37, 37, 41, 41, 41, 41, 42, 42, 43, 43, 43, 43, 43};
  EXPECT_EQ(unmarked.types, types);
  EXPECT_EQ(unmarked.extensions, extensions);
}

TEST(ReleasedVersions, GainNoQueries) {
  const Unmarked unmarked = unmarked_in(std::type_identity<Query>());
  const std::vector<int> types{1,  2,  3,  4,  5,  6,  7,  8,  9,  10, 11, 12, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29,
                               30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50};
  EXPECT_EQ(unmarked.types, types);
  EXPECT_EQ(unmarked.extensions, std::vector<int>{36});
}

TEST(ReleasedVersions, GainNoAnswers) {
  const Unmarked unmarked = unmarked_in(std::type_identity<Answer>());
  const std::vector<int> types{1,  2,  3,  4,  5,  6,  7,  8,  9,  10, 11, 20, 21, 22, 24, 25, 26, 27, 28, 29, 30,
                               31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 45, 46, 47, 48, 49, 50, 255};
  EXPECT_EQ(unmarked.types, types);
  EXPECT_TRUE(unmarked.extensions.empty());
}

}  // namespace
}  // namespace kraken::metadata::state::released
