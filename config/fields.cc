#include "config/fields.h"

#include <algorithm>

#include "config/values.h"

namespace kraken::config {
namespace {

constexpr std::size_t kErrorsShownMax = 20;

/// Lists the keys directly below `prefix`, in alphabetical order.
std::string valid_keys(const Fields& declared, std::string_view prefix) {
  std::vector<std::string_view> names;
  for (const Field& field : declared) {
    if (field.binding.shape.kind == Kind::kIgnored || !field.key.starts_with(prefix)) continue;
    const std::string_view rest = field.key.substr(prefix.size());
    names.push_back(rest.substr(0, rest.find('.')));
  }
  if (names.empty() && !prefix.empty()) return valid_keys(declared, "");
  std::ranges::sort(names);
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return fmt::format("{}", fmt::join(names, ", "));
}

/// Tells whether a map holds further parts of dotted keys, rather than the value of `field`, which may be null.
bool continues_keys(const Field* field, Strictness strictness) {
  if (field == nullptr) return strictness != Strictness::kStrict;
  return strictness == Strictness::kSkipsEmptyMaps && !field->binding.shape.item;
}

void read_keys_below(const std::string& prefix, const Fields& declared, const Tree& tree, const ErrorScope& scope,
                     Strictness strictness) {
  for (const auto& [name, value] : tree.map) {
    const std::string key = prefix + name;
    const auto found = std::ranges::find(declared, std::string_view(key), &Field::key);
    const Field* const field = found == declared.end() ? nullptr : &*found;
    const bool skips_null = strictness != Strictness::kStrict || (field != nullptr && field->binding.shape.takes_null);
    if (value.kind == Tree::Kind::kNull && skips_null) continue;
    const ErrorScope inner = scope.below(key);
    if (value.kind == Tree::Kind::kMap && continues_keys(field, strictness)) {
      read_keys_below(key + ".", declared, value, scope, strictness);
    } else if (field != nullptr) {
      inner.accept(value, field->binding.read(value, inner));
    } else if (std::ranges::any_of(declared, [&](const Field& one) { return one.key.starts_with(key + "."); })) {
      scope.add(value,
                fmt::format("has an invalid `{}`; expected a map of {}", inner.path, valid_keys(declared, key + ".")));
    } else {
      scope.add(value,
                fmt::format("has the unknown key \"{}\"; valid keys are {}", inner.path, valid_keys(declared, prefix)));
    }
  }
}

}  // namespace

ErrorScope ErrorScope::below(std::string_view key) const {
  return {errors, subject, fmt::format("{}{}{}", path, path.empty() ? "" : ".", key)};
}

void ErrorScope::add(const Tree& at, std::string_view predicate) const {
  errors->push_back(fmt::format("{}: {}{}{}", at.where(), subject, subject.empty() ? "" : " ", predicate));
}

bool ErrorScope::accept(const Tree& at, const Result<>& result) const {
  if (result) return true;
  const std::string& detail = result.error().detail;
  add(at, path.empty() ? detail : fmt::format("has an invalid {}: {}", path, detail));
  return false;
}

bool read_fields(const Fields& declared, const Tree& tree, const ErrorScope& scope, Strictness strictness) {
  const std::size_t errors_before = scope.errors->size();
  if (tree.kind == Tree::Kind::kMap) {
    read_keys_below("", declared, tree, scope, strictness);
  } else if (scope.path.empty()) {
    scope.add(tree, "must be a map of " + valid_keys(declared, ""));
  } else {
    scope.add(tree, fmt::format("has an invalid `{}`; expected a map of {}", scope.path, valid_keys(declared, "")));
  }
  return scope.errors->size() == errors_before;
}

bool check_required(const Fields& declared, const Tree& tree, const ErrorScope& scope) {
  const auto missing = std::ranges::find_if(
      declared, [](const Field& field) { return !field.binding.advice_if_missing.empty() && !field.binding.is_set; });
  if (missing == declared.end()) return true;
  scope.add(tree, fmt::format("has no `{}`; {}", missing->key, missing->binding.advice_if_missing));
  return false;
}

Tree print_fields(const Fields& declared) {
  Tree tree;
  tree.kind = Tree::Kind::kMap;
  for (const Field& field : declared)
    if (field.binding.is_printed) tree.at_path(field.key) = field.binding.printed;
  return tree;
}

Fields describe_fields(Fields declared) {
  std::erase_if(declared, [](const Field& field) { return field.binding.shape.kind == Kind::kIgnored; });
  for (Field& field : declared) field.binding.read = nullptr;
  return declared;
}

Result<> read_setting(const Binding& binding, const Tree& tree) {
  std::vector<std::string> errors;
  KR_CHECK(binding.read(tree, ErrorScope{.errors = &errors}));
  if (errors.empty()) return {};
  errors.resize(std::min(errors.size(), kErrorsShownMax));
  return fail(Code::kInvalidArgument, "is invalid at {}", fmt::join(errors, "; "));
}

std::string format_quantity(Kind kind, std::uint64_t value) {
  switch (kind) {
    case Kind::kDuration:
      return format_duration(Duration(static_cast<std::int64_t>(value)));
    case Kind::kBytes:
      return format_bytes(value);
    case Kind::kBits:
      return format_bits(value);
    default:
      return std::to_string(value);
  }
}

}  // namespace kraken::config
