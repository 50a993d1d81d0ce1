#include "config/as.h"

#include <algorithm>

#include "config/values.h"
#include "src/base/text.h"

namespace kraken::config::as {
namespace {

Result<std::uint64_t> parse_quantity(Kind kind, const std::string& written) {
  if (kind == Kind::kBytes) return parse_bytes(written);
  if (kind == Kind::kBits) return parse_bits(written);
  if (kind != Kind::kDuration) return parse_integer(written);
  KR_TRY(const Duration value, parse_duration(written));
  return static_cast<std::uint64_t>(value.count());
}

Result<> check_in_range(Kind kind, Range range, std::uint64_t value) {
  if (value >= range.least && value <= range.most) return {};
  const std::string least = format_quantity(kind, range.least);
  const std::string given = format_quantity(kind, value);
  if (range.most == Range::kOpen) return fail(Code::kInvalidArgument, "must be at least {}, not {}", least, given);
  return fail(Code::kInvalidArgument, "must be {}from {} to {}, not {}", kind == Kind::kInteger ? "a number " : "",
              least, format_quantity(kind, range.most), given);
}

Result<> check_chosen(std::string_view noun, std::vector<std::string> allowed, const std::string& written) {
  if (std::ranges::contains(allowed, written)) return {};
  std::erase(allowed, "");
  const bool is_pair = allowed.size() == 2;
  return fail(Code::kInvalidArgument, "unknown {} \"{}\"; use {}{}", noun, written, is_pair ? "" : "one of ",
              fmt::join(allowed, is_pair ? " or " : ", "));
}

Result<> check_single(const Tree& tree) {
  if (tree.kind == Tree::Kind::kScalar) return {};
  if (tree.kind == Tree::Kind::kNull) return fail(Code::kInvalidArgument, "must have a value");
  return fail(Code::kInvalidArgument, "must be a single value, not a {}",
              tree.kind == Tree::Kind::kMap ? "map" : "list");
}

Binding set_if(bool is_set, Binding binding) {
  binding.is_set = binding.is_printed = is_set;
  return binding;
}

Binding of_kind(Kind kind, Binding binding) {
  binding.shape.kind = kind;
  return binding;
}

template <class Member>
Binding boolean_of(Member& member, bool value) {
  return scalar({.kind = Kind::kBoolean}, value ? "true" : "false", [&member](const std::string& written) -> Result<> {
    KR_TRY(member, parse_boolean(written));
    return {};
  });
}

template <class Member>
Binding period_of(Member& member, Duration value, Duration least, Duration most) {
  const auto count = [](Duration one) { return static_cast<std::uint64_t>(one.count()); };
  return quantity(Kind::kDuration, {count(least), most == Duration::max() ? Range::kOpen : count(most)}, count(value),
                  [&member](std::uint64_t nanoseconds) { member = Duration(static_cast<std::int64_t>(nanoseconds)); });
}

Binding texts_of(const Shape& item, std::vector<std::string>& member, const TextCheck& check) {
  return items(item, Tree::texts(member).list, [&member, check](const Tree& tree, const ErrorScope&) -> Result<> {
    KR_CHECK(check_single(tree));
    if (check) KR_CHECK(check(tree.scalar));
    member.push_back(tree.scalar);
    return {};
  });
}

}  // namespace

Binding scalar(Shape shape, std::string printed, const TextCheck& take) {
  const bool is_set = !printed.empty();
  const auto read = [take](const Tree& tree, const ErrorScope&) -> Result<> {
    KR_CHECK(check_single(tree));
    return take(tree.scalar);
  };
  return {.shape = std::move(shape), .read = read, .printed = Tree::text(std::move(printed)), .is_set = is_set};
}

Binding text(std::string& member, const TextCheck& check) {
  return scalar({.kind = Kind::kText}, member, [&member, check](const std::string& written) -> Result<> {
    if (check) KR_CHECK(check(written));
    member = written;
    return {};
  });
}

Binding path(std::string& member) { return of_kind(Kind::kPath, text(member)); }

Binding secret(std::string& member) {
  return printed_as(member.empty() ? "" : "***", of_kind(Kind::kSecret, text(member)));
}

Binding choice(std::string& member, const std::vector<std::string>& choices) {
  Binding binding =
      text(member, [choices](const std::string& written) { return check_chosen("value", choices, written); });
  binding.shape = {.kind = Kind::kChoice, .choices = choices};
  return binding;
}

Binding flag(bool& member) { return set_if(member, boolean_of(member, member)); }

Binding flag(std::optional<bool>& member) {
  return set_if(member.has_value(), boolean_of(member, member.value_or(false)));
}

Binding quantity(Kind kind, Range range, std::uint64_t value, const std::function<void(std::uint64_t)>& store) {
  const auto take = [kind, range, store](const std::string& written) -> Result<> {
    KR_TRY(const std::uint64_t parsed, parse_quantity(kind, written));
    KR_CHECK(check_in_range(kind, range, parsed));
    store(parsed);
    return {};
  };
  return set_if(value != 0, scalar({.kind = kind, .range = range}, format_quantity(kind, value), take));
}

Binding duration(Duration& member, Duration least, Duration most) { return period_of(member, member, least, most); }

Binding duration(std::optional<Duration>& member, Duration least, Duration most) {
  return period_of(member, member.value_or(Duration()), least, most);
}

Binding bytes(std::uint64_t& member) { return number(member, {}, Kind::kBytes); }

Binding ignored(const std::function<void(const Tree&)>& notice) {
  const auto read = [notice](const Tree& tree, const ErrorScope&) -> Result<> {
    notice(tree);
    return {};
  };
  return {.shape = {.kind = Kind::kIgnored}, .read = read};
}

Binding items(const Shape& item, std::vector<Tree> printed, const ValueReader& read_item) {
  const bool takes_single = item.kind != Kind::kNone;
  const auto read = [takes_single, read_item](const Tree& tree, const ErrorScope& scope) -> Result<> {
    if (takes_single && tree.kind == Tree::Kind::kScalar) return read_item(tree, scope);
    if (takes_single && tree.kind == Tree::Kind::kNull) return check_single(tree);
    if (tree.kind != Tree::Kind::kList)
      return fail(Code::kInvalidArgument, "must be a list; begin each entry with a dash");
    for (const Tree& one : tree.list) scope.accept(one, read_item(one, scope));
    return {};
  };
  Binding binding{.shape = {.kind = item.kind, .choices = item.choices, .item = std::make_shared<const Shape>(item)},
                  .read = read,
                  .is_set = !printed.empty()};
  binding.printed.kind = Tree::Kind::kList;
  binding.printed.list = std::move(printed);
  return binding;
}

Binding list(std::vector<std::string>& member, const TextCheck& check) {
  return texts_of({.kind = Kind::kText}, member, check);
}

Binding choices(std::vector<std::string>& member, std::string_view noun, const std::vector<std::string>& allowed) {
  return texts_of({.kind = Kind::kChoice, .choices = allowed}, member,
                  [noun, allowed](const std::string& written) { return check_chosen(noun, allowed, written); });
}

Binding files(std::vector<Tree> printed, const std::function<void(const std::string&)>& add) {
  const auto keys = [] { return Fields{Field{"path", {.shape = {.kind = Kind::kPath}}, "Path of the file."}}; };
  const auto read_file = [add](const Tree& tree, const ErrorScope& scope) -> Result<> {
    const Tree* const inner = tree.find("path");
    const Tree& file = inner == nullptr ? tree : *inner;
    if (scope.accept(file, check_single(file))) add(file.scalar);
    return {};
  };
  return items({.kind = Kind::kPath, .keys = keys}, std::move(printed), read_file);
}

Binding separated(Binding list_binding) {
  list_binding.read = [read = list_binding.read](const Tree& tree, const ErrorScope& scope) -> Result<> {
    if (tree.kind != Tree::Kind::kScalar) return read(tree, scope);
    std::string line = tree.scalar;
    std::ranges::replace_if(line, [](char c) { return c == ',' || c == '\t'; }, ' ');
    for (const std::string_view word : split(line, ' '))
      if (!word.empty()) KR_CHECK(read(Tree::text(std::string(word)), scope));
    return {};
  };
  return list_binding;
}

Binding section(const Fields& declared) {
  const auto read = [declared](const Tree& tree, const ErrorScope& scope) -> Result<> {
    read_fields(declared, tree, scope, Strictness::kStrict);
    return {};
  };
  const Tree printed = print_fields(declared);
  return {.shape = {.keys = [described = describe_fields(declared)] { return described; }},
          .read = read,
          .printed = printed,
          .is_set = !printed.map.empty()};
}

Binding map(const Shape& value, NamedTrees printed, std::string_view form, const NamedReader& read_value) {
  const auto read = [form, read_value](const Tree& tree, const ErrorScope& scope) -> Result<> {
    if (tree.kind != Tree::Kind::kMap) return fail(Code::kInvalidArgument, "must be a map {}", form);
    for (const auto& [name, one] : tree.map) {
      const ErrorScope inner = scope.path.empty() ? scope : scope.below(name);
      inner.accept(one, read_value(name, one, inner));
    }
    return {};
  };
  Binding binding{
      .shape = {.map_value = std::make_shared<const Shape>(value)}, .read = read, .is_set = !printed.empty()};
  binding.printed.kind = Tree::Kind::kMap;
  binding.printed.map = std::move(printed);
  return binding;
}

Binding then(Binding binding, const std::function<Result<>(const Tree&)>& finish) {
  binding.read = [read = binding.read, finish](const Tree& tree, const ErrorScope& scope) -> Result<> {
    KR_CHECK(read(tree, scope));
    return finish(tree);
  };
  return binding;
}

Binding required(Binding binding, std::string_view advice) {
  binding.advice_if_missing = advice;
  return binding;
}

Binding nullable(Binding binding) {
  binding.shape.takes_null = true;
  return binding;
}

Binding printed_if(bool condition, Binding binding) {
  binding.is_printed = condition;
  return binding;
}

Binding printed_as(std::string printed, Binding binding) {
  binding.printed = Tree::text(std::move(printed));
  return binding;
}

}  // namespace kraken::config::as
