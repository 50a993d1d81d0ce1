// Released cluster versions are closed: their binaries cannot learn another command, extension, query or answer.
// Anything new must declare a later version. Never edit these lists; add new ones at each release.

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "consensus/group/system_state.h"
#include "src/metadata/state/queries.h"

namespace kraken::metadata::state::released {
namespace {

constexpr std::uint32_t kLastReleased = 5;

/// Sorted type numbers by cluster version.
using TypesByVersion = std::map<std::uint32_t, std::vector<int>>;

struct Declared {
  TypesByVersion types;
  TypesByVersion extensions;  // a type's number, once for each of its extensions
};

void record(TypesByVersion& types, const Wire& wire, std::uint32_t since) {
  EXPECT_LE(since, group::kKnownVersion) << wire.name << " can never be used; raise kKnownVersion";
  if (since > kLastReleased) return;
  types[since].push_back(wire.type);
  std::ranges::sort(types[since]);
}

template <class T>
void record_type(Declared& declared) {
  record(declared.types, T::kWire, T::kWire.since);
  if constexpr (requires(T value) { value.extensions(); }) {
    T value;
    std::apply([&](auto... extension) { (record(declared.extensions, T::kWire, extension.since), ...); },
               value.extensions());
  }
}

template <class... T>
Declared declared_in(std::type_identity<std::variant<T...>>) {
  Declared declared;
  (record_type<T>(declared), ...);
  return declared;
}

TEST(ReleasedVersions, GainNoCommands) {
  const Declared declared = declared_in(std::type_identity<Command>());
  const TypesByVersion types{
      {1, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 32, 33, 34, 35, 36, 64, 65, 66, 67, 68, 69}},
      {2, {16, 17, 18, 19, 20, 21, 22, 37, 38, 40, 41, 42, 43, 44, 48, 49, 50, 70}},
      {3, {23, 51, 61, 80}},
      {4, {62}},
      {5, {81, 82, 83, 84, 85}}};
  const TypesByVersion extensions{{2, {5, 19, 32, 33, 34, 35, 37, 41, 42, 43}},
                                  {3, {32, 32, 33, 33, 33, 34, 34, 35, 37, 37, 41, 41, 41, 42, 43, 43}},
                                  {5, {32, 37}}};
  EXPECT_EQ(declared.types, types);
  EXPECT_EQ(declared.extensions, extensions);
}

TEST(ReleasedVersions, GainNoQueries) {
  const Declared declared = declared_in(std::type_identity<Query>());
  const TypesByVersion types{{1, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10}},
                             {2, {11, 12, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35}},
                             {3, {36, 37, 38, 39}},
                             {5, {40, 41, 42, 43, 44}}};
  EXPECT_EQ(declared.types, types);
  EXPECT_EQ(declared.extensions, (TypesByVersion{{5, {36}}}));
}

TEST(ReleasedVersions, GainNoAnswers) {
  const Declared declared = declared_in(std::type_identity<Answer>());
  const TypesByVersion types{{1, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 255}},
                             {2, {11, 20, 21, 22, 24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35}},
                             {3, {36, 37, 38, 39}},
                             {5, {40, 41, 42, 43}}};
  EXPECT_EQ(declared.types, types);
  EXPECT_TRUE(declared.extensions.empty());
}

}  // namespace
}  // namespace kraken::metadata::state::released
