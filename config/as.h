#pragma once
// The ways in which a member may be written in YAML. Each function returns a binding (config/fields.h) that reads,
// prints and describes the member in that way. Threads: plain values.

#include <optional>

#include "config/fields.h"
#include "src/base/clock.h"

namespace kraken::config::as {

using TextCheck = std::function<Result<>(const std::string&)>;

// These bind single values.

/// The others build on this one. `take` parses the text and stores it.
Binding scalar(Shape shape, std::string printed, const TextCheck& take);
Binding text(std::string& member, const TextCheck& check = {});
Binding path(std::string& member);
/// Prints as "***".
Binding secret(std::string& member);
/// The value may be empty only if "" is among the choices.
Binding choice(std::string& member, const std::vector<std::string>& choices);
Binding flag(bool& member);
Binding flag(std::optional<bool>& member);
Binding quantity(Kind kind, Range range, std::uint64_t value, const std::function<void(std::uint64_t)>& store);
Binding duration(Duration& member, Duration least = {}, Duration most = Duration::max());
Binding duration(std::optional<Duration>& member, Duration least, Duration most = Duration::max());
Binding bytes(std::uint64_t& member);
template <class Unsigned>
Binding number(Unsigned& member, Range range, Kind kind = Kind::kInteger) {
  return quantity(kind, range, member, [&member](std::uint64_t value) { member = static_cast<Unsigned>(value); });
}
/// Accepts any value, and passes it to `notice`.
Binding ignored(const std::function<void(const Tree&)>& notice);

// These bind lists, and append to them. If the items are single values, one of them may stand for the list.

/// The others build on this one.
Binding items(const Shape& item, std::vector<Tree> printed, const ValueReader& read_item);
Binding list(std::vector<std::string>& member, const TextCheck& check = {});
/// Errors call an item `noun`.
Binding choices(std::vector<std::string>& member, std::string_view noun, const std::vector<std::string>& allowed);
/// Each item is a path or, as Uber Kraken writes it, `{path: FILE}`.
Binding files(std::vector<Tree> printed, const std::function<void(const std::string&)>& add);
/// Splits a single value at commas and blanks, because an environment variable cannot hold a YAML list.
Binding separated(Binding list_binding);

template <class T>
Binding entries(std::vector<T>& member, const EntryType<T>& type) {
  std::vector<Tree> printed;
  for (const T& entry : member) printed.push_back(type.print(entry));
  const auto read_entry = [&member, type](const Tree& tree, const ErrorScope& scope) -> Result<> {
    if (member.size() >= type.count_max)
      return fail(Code::kInvalidArgument, "the list has more than {} entries", type.count_max);
    T entry;
    if (type.read(entry, member, tree, scope.entry(std::string(type.subject)))) member.push_back(std::move(entry));
    return {};
  };
  Binding binding = items(type.shape(), std::move(printed), read_entry);
  binding.shape.items_max = type.count_max;
  return binding;
}

// These bind maps.

Binding section(const Fields& declared);
using NamedTrees = std::vector<std::pair<std::string, Tree>>;
using NamedReader = std::function<Result<>(const std::string& name, const Tree&, const ErrorScope&)>;
/// The user chooses the names. Errors say that the value "must be a map" and then `form`.
Binding map(const Shape& value, NamedTrees printed, std::string_view form, const NamedReader& read_value);

// These modify a binding.

/// Calls `finish` after the value has been read.
Binding then(Binding binding, const std::function<Result<>(const Tree&)>& finish);
/// An entry in which the member stays empty is refused with this advice.
Binding required(Binding binding, std::string_view advice);
/// Even a strict section accepts the key without a value.
Binding nullable(Binding binding);
/// Replaces the rule that a member is printed if it is set.
Binding printed_if(bool condition, Binding binding);
Binding printed_as(std::string printed, Binding binding);

}  // namespace kraken::config::as
