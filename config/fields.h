#pragma once
// A section of the configuration declares each of its keys once, in a function of this form:
//
//   Fields fields(Keep& keep) { return {{"newest", as::number(keep.newest, {1, 1000}), "Number of tags to keep."}}; }
//
// Reading, printing, errors about unknown keys, the JSON Schema and the reference page follow from that list. Keys are
// printed in its order, and nodes of different releases compare checksums of what they print (config/shared.h). So
// never reorder keys, and print a new one only if it is set. Threads: plain values.

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "config/fields_fwd.h"
#include "config/tree.h"

namespace kraken::config {

/// What a single value may be.
enum class Kind {
  kNone,     // Only a list or a map is accepted.
  kAny,      // Anything is accepted, also a list or a map.
  kIgnored,  // Anything is accepted, but the schema and the reference leave the key out.
  kBoolean,
  kInteger,
  kPort,
  kDuration,
  kBytes,
  kBits,
  kText,
  kTextOrNumber,
  kPath,
  kSecret,
  kChoice,
};

/// Both ends are included. The unit is one, a nanosecond, a byte or a bit per second.
struct Range {
  static constexpr std::uint64_t kOpen = std::numeric_limits<std::uint64_t>::max();
  std::uint64_t least = 0;
  std::uint64_t most = kOpen;
};

/// The forms in which a value may be written. It may have several, such as a path or a map.
struct Shape {
  Kind kind = Kind::kNone;
  Range range = {};
  std::vector<std::string> choices = {};
  std::shared_ptr<const Shape> item = {};  // The value may be a list of these.
  std::uint64_t items_max = Range::kOpen;
  std::shared_ptr<const Shape> map_value = {};  // The value may be a map from any names to these.
  std::function<Fields()> keys = {};            // The value may be a section. The call is late, because backends nest.
  std::string_view name = {};                   // A section with a name is described once, and referred to elsewhere.
  bool takes_null = false;                      // The key may have no value, even in a strict section.
  bool skips_null = false;                      // The section is not strict, so each of its keys may have no value.
};

/// Collects the errors in one entry, each as "FILE:LINE: SUBJECT PREDICATE".
struct ErrorScope {
  std::vector<std::string>* errors = nullptr;
  std::string subject = {};  // For example "backend entry". It is empty outside entries.
  std::string path = {};     // The dotted key within the entry.

  ErrorScope entry(std::string new_subject) const { return {errors, std::move(new_subject), {}}; }
  ErrorScope below(std::string_view key) const;
  void add(const Tree& at, std::string_view predicate) const;
  /// Adds the error, if there is one, as an invalid value of `path`. Returns whether there was none.
  bool accept(const Tree& at, const Result<>& result) const;
};

/// Returns what is wrong with the value itself, and adds the errors of its parts to the scope.
using ValueReader = std::function<Result<>(const Tree&, const ErrorScope&)>;

/// Ties a member to its YAML form; config/as.h makes them. `read` writes to the member, and must not outlive it. The
/// rest describes the member as it was when the binding was made.
struct Binding {
  Shape shape = {};
  ValueReader read = {};
  Tree printed = {};    // Secrets are already hidden.
  bool is_set = false;  // The member is not empty, zero or false.
  bool is_printed = is_set;
  std::string_view advice_if_missing = {};  // A key is required if it has this.
};

struct Field {
  std::string_view key;  // It may have dots unless the section is strict.
  Binding binding;
  std::string_view help;
};

enum class Strictness {
  kStrict,          // Every key is known and has a value.
  kSkipsNull,       // Keys without a value are skipped, as Uber Kraken does, and `a.b: c` means `a: {b: c}`.
  kSkipsEmptyMaps,  // In addition, `{}` counts as no value where a single one belongs.
};

/// Each returns whether it has added no error.
bool read_fields(const Fields& declared, const Tree& tree, const ErrorScope& scope, Strictness strictness);
bool check_required(const Fields& declared, const Tree& tree, const ErrorScope& scope);

Tree print_fields(const Fields& declared);
/// Returns the keys that users are told of, without their readers, so that the result may outlive the members.
Fields describe_fields(Fields declared);

/// Reads the value of a top-level option. The error continues the option's name.
Result<> read_setting(const Binding& binding, const Tree& tree);

/// Formats a number of that kind as a file would have it.
std::string format_quantity(Kind kind, std::uint64_t value);

/// Describes the entries of a list or a map, each of which is a section.
template <class T>
struct EntryType {
  std::string_view name = {};     // The schema and the reference use it.
  std::string_view subject = {};  // Errors begin with it.
  Fields (*declare)(T&) = nullptr;
  /// Checks what spans several keys or entries, and fills in what follows from them. Its error continues `subject`.
  Result<> (*check)(T& entry, const std::vector<T>& earlier) = nullptr;
  std::uint64_t count_max = Range::kOpen;
  Strictness strictness = Strictness::kStrict;

  Shape shape() const {
    const auto keys = [type = *this] {
      T defaults;
      return describe_fields(type.declare(defaults));
    };
    return {.keys = keys, .name = name, .skips_null = strictness != Strictness::kStrict};
  }
  Tree print(T entry) const { return print_fields(declare(entry)); }
  /// Returns whether the entry is valid.
  bool read(T& entry, const std::vector<T>& earlier, const Tree& tree, const ErrorScope& scope) const {
    return read_fields(declare(entry), tree, scope, strictness) && check_required(declare(entry), tree, scope) &&
           (check == nullptr || scope.accept(tree, check(entry, earlier)));
  }
};

}  // namespace kraken::config
