#include "src/node/policy/snapshot.h"

#include <algorithm>

#include "config/host.h"
#include "config/shared.h"
#include "http/url.h"
#include "src/base/text.h"
#include "src/node/policy/kind.h"

namespace kraken::policy {
namespace {

using metadata::Setting;

/// Applies the changes below `prefix`, and returns whether there were any.
bool update_rows(std::shared_ptr<const Snapshot::Rows>& rows, const Snapshot::Rows& changes, std::string_view prefix) {
  auto at = changes.lower_bound(prefix);
  if (at == changes.end() || !at->first.starts_with(prefix)) return false;
  Snapshot::Rows next = *rows;
  for (; at != changes.end() && at->first.starts_with(prefix); ++at) {
    next.erase(at->first);
    if (at->second.exists()) next.insert(*at);
  }
  rows = std::make_shared<const Snapshot::Rows>(std::move(next));
  return true;
}

/// Returns `items` with the changes below `prefix`, or none without any. Both are in the order of their names.
template <class T>
std::optional<std::vector<T>> with_changes(const std::vector<T>& items, const Snapshot::Rows& changes,
                                           std::string_view prefix, auto name_of, auto make) {
  auto change = changes.lower_bound(prefix);
  if (change == changes.end() || !change->first.starts_with(prefix)) return std::nullopt;
  std::vector<T> next;
  auto old = items.begin();
  for (; change != changes.end() && change->first.starts_with(prefix); ++change) {
    for (; old != items.end() && name_of(*old) <= change->first; ++old)
      if (name_of(*old) != change->first) next.push_back(*old);
    if (change->second.exists()) next.push_back(make(change->second));
  }
  next.insert(next.end(), old, items.end());
  return next;
}

const std::string& row_of(const EntryPtr& entry) { return entry->row; }

}  // namespace

EntryPtr Table::find(std::string_view row) const {
  const auto found = std::ranges::lower_bound(stored, row, {}, row_of);
  return found != stored.end() && (*found)->row == row ? *found : nullptr;
}

std::vector<EntryPtr> Table::changed_from(const Table& other) const {
  std::vector<EntryPtr> entries;
  if (this == &other) return entries;
  auto theirs = other.stored.begin();
  for (const EntryPtr& entry : stored) {
    while (theirs != other.stored.end() && *theirs != entry && (*theirs)->row < entry->row) ++theirs;
    if (theirs == other.stored.end() || *theirs != entry) entries.push_back(entry);
  }
  return entries;
}

std::vector<std::string> Snapshot::prefixes() {
  std::vector<std::string> all{std::string(metadata::kRightsPrefix), metadata::kDocuments.of(), metadata::kReviews.of(),
                               metadata::kSecrets.of()};
  for (const Kind* kind : kinds())
    if (!kind->facts.prefix.starts_with(metadata::kRightsPrefix)) all.emplace_back(kind->facts.prefix);
  return all;
}

Snapshot::Snapshot() : rights_(std::make_shared<const std::vector<Setting>>()) {
  tables_.fill(std::make_shared<const Table>());
  documents_ = reviews_ = secrets_ = std::make_shared<const Rows>();
}

void Snapshot::replace(std::size_t kind, std::vector<EntryPtr> configured, std::vector<EntryPtr> stored) {
  Table next{.version = table(kind).version + 1, .configured = std::move(configured), .stored = std::move(stored)};
  const Kind& type = *kinds()[kind];
  std::set<std::string> replaced;
  for (const EntryPtr& entry : next.stored)
    if (entry->source.replaces_file && entry->problem.empty()) replaced.insert(type.identity(entry->value));
  std::ranges::copy_if(next.configured, std::back_inserter(next.in_force),
                       [&](const EntryPtr& entry) { return !replaced.contains(type.identity(entry->value)); });
  std::ranges::copy_if(next.stored, std::back_inserter(next.in_force), &Entry::is_readable);
  tables_.at(kind) = std::make_shared<const Table>(std::move(next));
}

Snapshot Snapshot::with_file(const config::NodeConfig& node) const {
  const config::Policy file = config::policy_of(node);
  auto checksums = config::shared_values(node);
  Snapshot next = *this;
  next.file_deletion_ = checksums["retention"] + checksums["protect"];
  for (std::size_t kind = 0; kind < kKindCount; ++kind) {
    const Kind& type = *kinds()[kind];
    std::vector<EntryPtr> configured;
    for (Value& value : type.split(file))
      configured.push_back(std::make_shared<const Entry>(
          Entry{.row = type.row(value, ""), .value = std::move(value), .source = {.is_file = true}}));
    if (!configured.empty() || !table(kind).configured.empty())
      next.replace(kind, std::move(configured), table(kind).stored);
  }
  return next;
}

void Snapshot::take_entries(std::size_t kind, const Rows& changes) {
  const Kind& type = *kinds()[kind];
  const auto make = [&](const Setting& row) {
    const auto secrets = secrets_->find(metadata::kSecrets.of(row.name));
    Entry entry = read_entry(type, row.name, row.text, secrets == secrets_->end() ? "" : secrets->second.text);
    entry.revision = row.revision;
    return std::make_shared<const Entry>(std::move(entry));
  };
  if (auto stored = with_changes(table(kind).stored, changes, type.facts.prefix, row_of, make))
    replace(kind, table(kind).configured, *std::move(stored));
}

Snapshot Snapshot::with_rows(const std::vector<Setting>& changes) const {
  Rows latest;
  for (const Setting& change : changes) latest.insert_or_assign(change.name, change);
  // An entry whose secrets have changed is read again.
  for (const Setting& change : changes) {
    if (!metadata::kSecrets.has(change.name)) continue;
    const std::string row = metadata::kSecrets.rest_of(change.name);
    const std::size_t kind = kind_index_of(row);
    if (const EntryPtr entry = kind < kKindCount ? table(kind).find(row) : nullptr)
      latest.try_emplace(row, row, RowText{entry->source, entry->text}.str(), entry->revision);
  }

  Snapshot next = *this;
  next.has_rows_ = true;
  update_rows(next.documents_, latest, metadata::kDocuments.prefix);
  update_rows(next.secrets_, latest, metadata::kSecrets.prefix);
  if (update_rows(next.reviews_, latest, metadata::kReviews.prefix))
    next.replace(kind_index<Retention>(), table<Retention>().configured, table<Retention>().stored);
  const auto name_of = [](const Setting& row) -> const std::string& { return row.name; };
  if (auto rights = with_changes(*rights_, latest, metadata::kRightsPrefix, name_of, std::identity()))
    next.rights_ = std::make_shared<const std::vector<Setting>>(*std::move(rights));
  for (std::size_t kind = 0; kind < kKindCount; ++kind) next.take_entries(kind, latest);
  return next;
}

bool Snapshot::is_webhook_host(const std::string& url) const {
  const auto parsed = http::parse_url(url);
  if (!parsed) return false;
  const auto is_listed = [this](std::string_view address) {
    return table<config::WebhookHost>().find(metadata::kWebhookHosts.of(address)) != nullptr;
  };
  const std::string with_port = config::host_with_port(lower_case(parsed->host), parsed->port);
  return is_listed(with_port) ||
         ((parsed->port == 80 || parsed->port == 443) && is_listed(with_port.substr(0, with_port.rfind(':'))));
}

std::string Snapshot::problem_of(const Entry& entry) const {
  const auto* const webhook = std::get_if<config::NotifiedEndpoint>(&entry.value);
  if (webhook == nullptr || !entry.source.is_of_team || is_webhook_host(webhook->url)) return entry.problem;
  return "its host is not among the `webhook_hosts`, which the cluster's administrator lists in a document";
}

WallTime end_of_review(const Setting& row) {
  return WallTime(std::chrono::milliseconds(metadata::kReviews.value_of(row).value_or(0))) + kReviewTime;
}

std::string review_text(WallTime now) { return std::to_string(now.time_since_epoch() / std::chrono::milliseconds(1)); }

}  // namespace kraken::policy
