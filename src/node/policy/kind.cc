#include "src/node/policy/kind.h"

#include <algorithm>
#include <array>

#include "src/core/digest.h"

namespace kraken::policy {
namespace {

bool is_hidden(const std::string* secret) {
  return *secret == config::kHiddenSecret || secret->ends_with("/" + std::string(config::kHiddenSecret));
}

}  // namespace

Result<> Author::check_admin(std::string_view pattern) const {
  if (administers(pattern)) return {};
  return fail(Code::kDenied, "{} does not have admin permission on {:.255}", subject, pattern);
}

Names Kind::secret_marks(Value value) const {
  Names marks;
  for (const std::string* secret : secrets(value)) marks.push_back(*secret);
  return marks;
}

Result<> Kind::check_author(const Value& value, const Author& author) const {
  if (!facts.is_for_teams && !author.administers_all())
    return fail(Code::kDenied, "only the cluster's administrator can change a {}", facts.noun);
  for (const std::string& pattern : scope(value)) KR_CHECK(author.check_admin(pattern));
  return {};
}

Result<> Kind::complete(Value& value, const Entry* stored, const Author& /*author*/) const {
  const std::vector<std::string*> own = secrets(value);
  if (std::ranges::none_of(own, is_hidden)) return {};
  if (stored == nullptr || !stored->problem.empty() || stored->text != text(value)) return secret_needed();
  const Names kept = secret_marks(stored->value);
  for (std::size_t i = 0; i < own.size(); ++i)
    if (is_hidden(own[i])) *own[i] = kept.at(i);
  return {};
}

std::string Kind::row(const Value& value, const std::string& document) const {
  return std::string(facts.prefix) + (facts.is_per_document ? document + " " : "") + key(value);
}

std::string Kind::title(const Value& value) const { return fmt::format("{} {}", facts.noun, name(value)); }

bool Kind::is_visible(const Entry& entry, const Author& author) const {
  return entry.is_readable() ? std::ranges::all_of(scope(entry.value), author.administers) : author.administers_all();
}

std::span<const Kind* const, kKindCount> kinds() {
  static const auto kAll = []<std::size_t... Index>(std::index_sequence<Index...>) {
    return std::array{&kind_for(std::type_identity<std::variant_alternative_t<Index, Value>>())...};
  }(std::make_index_sequence<kKindCount>());
  return kAll;
}

std::size_t kind_index_of(std::string_view row) {
  const auto all = kinds();
  const auto has_row = [row](const Kind* kind) { return row.starts_with(kind->facts.prefix); };
  return static_cast<std::size_t>(std::ranges::find_if(all, has_row) - all.begin());
}

Entry read_entry(const Kind& kind, std::string row, std::string_view text, std::string_view secrets) {
  RowText stored = RowText::parse(text);
  Entry entry{.row = std::move(row), .source = std::move(stored.source), .text = std::move(stored.text)};
  auto value = kind.read(std::string_view(entry.row).substr(kind.facts.prefix.size()), entry.text);
  if (!value) {
    entry.problem = value.error().detail;
    return entry;
  }
  entry.value = *std::move(value);
  const std::vector<std::string*> hidden = kind.secrets(entry.value);
  if (hidden.empty()) return entry;
  const auto kept = parse_message<Secrets>(secrets);
  if (!kept || kept->of != Digest::of(entry.text).hex() || kept->values.size() != hidden.size()) {
    entry.problem = "its secret is missing, because backups have none";
    return entry;
  }
  for (std::size_t i = 0; i < hidden.size(); ++i) *hidden[i] = kept->values[i];
  return entry;
}

std::optional<std::string> secrets_text(const Kind& kind, Value value) {
  if (kind.secrets(value).empty()) return std::nullopt;
  return message_text(Secrets{Digest::of(kind.text(value)).hex(), kind.secret_marks(value)});
}

std::pair<std::string, std::string> words_of(std::string_view key) {
  const auto space = std::min(key.find(' '), key.size());
  return {std::string(key.substr(0, space)), std::string(key.substr(std::min(space + 1, key.size())))};
}

std::unexpected<Error> secret_needed() {
  return fail(Code::kInvalidArgument,
              "`{}` stands for the secret that the cluster has, but it has none for this entry as it is written; give "
              "the secret, as in \"${{NAME}}\"",
              config::kHiddenSecret);
}

}  // namespace kraken::policy
