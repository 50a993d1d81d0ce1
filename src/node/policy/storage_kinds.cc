// Quotas, protection and retention.

#include <algorithm>

#include "config/expression.h"
#include "config/values.h"
#include "src/api/messages/retention.h"
#include "src/node/metadata/setting_kinds.h"
#include "src/node/policy/kind.h"

namespace kraken::policy {
namespace {

using config::ProtectRule, config::Quota;

constexpr std::size_t kStorageEntriesMax = 10'000;

/// "500 GB". It is exact, so that no change looks like none.
std::string size_text(std::uint64_t bytes) {
  std::string text = config::format_bytes(bytes);
  if (const std::size_t unit = text.find_first_not_of("0123456789"); unit != std::string::npos) text.insert(unit, " ");
  return text;
}

class QuotaKind final : public Kind {
 public:
  QuotaKind() : Kind({"quota", metadata::kQuotas.prefix, kStorageEntriesMax}) {}

  std::vector<Value> split(const config::Policy& policy) const override {
    return {policy.quotas.begin(), policy.quotas.end()};
  }
  void join(const Value& value, config::Policy& policy) const override { policy.quotas.push_back(of(value)); }
  std::string key(const Value& value) const override { return of(value).repositories; }
  std::string text(const Value& value) const override { return metadata::to_setting(of(value).bytes); }
  Result<Value> read(std::string_view key, const std::string& text) const override {
    KR_TRY(const std::uint64_t bytes, metadata::kQuotas.value_of({.name = {}, .text = text}));
    return Quota{std::string(key), bytes};
  }
  std::string show(const Value& value) const override { return size_text(of(value).bytes); }
  Names scope(const Value& value) const override { return {key(value)}; }

 private:
  static const Quota& of(const Value& value) { return std::get<Quota>(value); }
};

class ProtectionKind final : public Kind {
 public:
  ProtectionKind() : Kind({"protection", metadata::kProtections.prefix, kStorageEntriesMax, true}) {}

  std::vector<Value> split(const config::Policy& policy) const override {
    std::vector<Value> values;
    for (const ProtectRule& rule : policy.protect)
      for (const std::string& pattern : rule.repositories)
        values.emplace_back(ProtectRule{{pattern}, rule.tags, rule.from_overwrite, rule.from_delete});
    return values;
  }
  void join(const Value& value, config::Policy& policy) const override { policy.protect.push_back(of(value)); }
  bool merge(Value& earlier, const Value& value) const override {
    auto& rule = std::get<ProtectRule>(earlier);
    rule.from_overwrite = rule.from_overwrite || of(value).from_overwrite;
    rule.from_delete = rule.from_delete || of(value).from_delete;
    return true;
  }
  std::string key(const Value& value) const override { return of(value).repositories.front() + " " + of(value).tags; }
  std::string text(const Value& value) const override { return refused(value, ","); }
  Result<Value> read(std::string_view key, const std::string& text) const override {
    auto [pattern, tags] = words_of(key);
    KR_CHECK(config::check_repository_pattern(pattern));
    KR_CHECK(config::check_syntax(tags));
    return ProtectRule{{std::move(pattern)}, std::move(tags), text.contains("overwrite"), text.contains("delete")};
  }
  std::string name(const Value& value) const override {
    return of(value).tags + " on " + of(value).repositories.front();
  }
  std::string show(const Value& value) const override { return "from " + refused(value, ", "); }
  Names scope(const Value& value) const override { return of(value).repositories; }
  bool may_free_tags(const Value& before, const Value* after) const override {
    return of(before).from_delete && (after == nullptr || !of(*after).from_delete);
  }

 private:
  static const ProtectRule& of(const Value& value) { return std::get<ProtectRule>(value); }
  static std::string refused(const Value& value, std::string_view separator) {
    Names words;
    if (of(value).from_overwrite) words.emplace_back("overwrite");
    if (of(value).from_delete) words.emplace_back("delete");
    return fmt::format("{}", fmt::join(words, separator));
  }
};

class RetentionKind final : public Kind {
 public:
  RetentionKind() : Kind({"retention", metadata::kRetentionRules.prefix, kStorageEntriesMax, true}) {}

  std::vector<Value> split(const config::Policy& policy) const override {
    std::vector<Value> values;
    for (const config::RetentionRule& rule : policy.retention)
      for (const std::string& pattern : rule.repositories)
        values.emplace_back(Retention{{{pattern}, rule.tags, rule.untagged}});
    return values;
  }
  void join(const Value& value, config::Policy& policy) const override { policy.retention.push_back(of(value).rule); }
  bool merge(Value& earlier, const Value& value) const override {
    config::RetentionRule& rule = std::get<Retention>(earlier).rule;
    std::ranges::copy(of(value).rule.tags, std::back_inserter(rule.tags));
    if (!rule.untagged) rule.untagged = of(value).rule.untagged;
    return true;
  }
  std::string key(const Value& value) const override { return of(value).rule.repositories.front(); }
  std::string text(const Value& value) const override { return message_text(stored_form(value)); }
  Result<Value> read(std::string_view, const std::string& text) const override {
    KR_TRY(const auto stored, parse_message<upkeep::StoredRetention>(text));
    KR_CHECK(config::check_repository_pattern(stored.repositories));
    for (const upkeep::RetainedTags& one : stored.all_tags()) KR_CHECK(config::check_syntax(one.tags));
    return Retention{stored.rule(), stored.by, stored.at};
  }
  std::string show(const Value& value) const override {
    Names parts;
    for (const auto& [match, keep] : of(value).rule.tags) {
      Names kept;
      if (keep.newest > 0) kept.push_back(fmt::format("the newest {}", keep.newest));
      if (keep.pushed_within > Duration()) kept.push_back("pushed within " + config::format_period(keep.pushed_within));
      if (keep.pulled_within > Duration()) kept.push_back("pulled within " + config::format_period(keep.pulled_within));
      parts.push_back(fmt::format("{} keeps {}", match, fmt::join(kept, ", ")));
    }
    if (const auto period = of(value).rule.untagged) parts.push_back("untagged for " + config::format_period(*period));
    return fmt::format("{}", fmt::join(parts, "; "));
  }
  Names scope(const Value& value) const override { return {key(value)}; }

  /// Only a change restarts the delay before the rule deletes anything.
  Result<> complete(Value& value, const Entry* stored, const Author& author) const override {
    auto& retention = std::get<Retention>(value);
    const bool is_same = stored != nullptr && stored_form(stored->value).deletes_like(stored_form(value));
    retention.by = is_same ? of(stored->value).by : author.actor;
    retention.at = is_same ? of(stored->value).at : author.now;
    return {};
  }
  /// A wider rule decides on the tags that this one no longer matches.
  bool may_free_tags(const Value& before, const Value* after) const override {
    return after == nullptr || !stored_form(before).deletes_like(stored_form(*after));
  }

 private:
  static const Retention& of(const Value& value) { return std::get<Retention>(value); }
  static upkeep::StoredRetention stored_form(const Value& value) {
    return upkeep::StoredRetention::of(of(value).rule, of(value).by, of(value).at);
  }
};

}  // namespace

const Kind& kind_for(std::type_identity<Quota> /*type*/) {
  static const QuotaKind kKind;
  return kKind;
}

const Kind& kind_for(std::type_identity<ProtectRule> /*type*/) {
  static const ProtectionKind kKind;
  return kKind;
}

const Kind& kind_for(std::type_identity<Retention> /*type*/) {
  static const RetentionKind kKind;
  return kKind;
}

}  // namespace kraken::policy
