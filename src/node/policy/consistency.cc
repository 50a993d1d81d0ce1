#include "src/node/policy/consistency.h"

#include <algorithm>

#include "src/registry/auth/subject.h"

namespace kraken::policy {
namespace {

using access::Robot;
using config::NotifiedEndpoint;

constexpr std::size_t kWarningsMax = 20;

/// What all names that match it begin with.
std::string_view literal_start(std::string_view pattern) { return pattern.substr(0, pattern.find('*')); }

class Checker {
 public:
  Checker(const Snapshot& before, const Snapshot& after, const Author& author)
      : before_(before), after_(after), author_(author) {}

  Result<Names> run() {
    for (std::size_t kind = 0; kind < kKindCount; ++kind) KR_CHECK(check_table(kind));
    KR_CHECK(check_tokens());
    KR_CHECK(check_webhooks());
    KR_CHECK(check_mirrors());
    warn_of_remaining_entries();
    warn_of_unknown_subjects();
    warn_of_remaining_rights();
    warn_of_stopped_webhooks();
    if (const std::size_t all = warnings_.size(); all > kWarningsMax) {
      warnings_.resize(kWarningsMax);
      warnings_.push_back(fmt::format("{} more warnings are left out", all - kWarningsMax));
    }
    return std::move(warnings_);
  }

 private:
  template <class T>
  std::vector<EntryPtr> written() const {
    return after_.table<T>().changed_from(before_.table<T>());
  }

  static std::string title_of(const Entry& entry) {
    return entry.source.str() + ": " + kind_of(entry.value).title(entry.value);
  }

  Result<> check_table(std::size_t index) {
    const Kind& kind = *kinds()[index];
    const Table &old = before_.table(index), &now = after_.table(index);
    if (now.stored.size() > std::max(kind.facts.count_max, old.stored.size()))
      return fail(Code::kTooLarge, "the cluster would have more than {} entries of the kind {}", kind.facts.count_max,
                  kind.facts.noun);
    for (const EntryPtr& entry : now.changed_from(old))
      if (const std::string problem = after_.problem_of(*entry); !problem.empty())
        return fail(entry->problem.empty() ? Code::kDenied : Code::kInvalidArgument, "{}: {} {}: {}",
                    entry->source.str(), kind.facts.noun,
                    entry->is_readable() ? kind.name(entry->value) : entry->row.substr(kind.facts.prefix.size()),
                    problem);
    for (const EntryPtr& entry : old.changed_from(now)) {
      const auto is_same = [&](const EntryPtr& file) {
        return kind.identity(file->value) == kind.identity(entry->value);
      };
      if (entry->source.replaces_file && entry->is_readable() && !now.find(entry->row) &&
          std::ranges::any_of(now.configured, is_same))
        warnings_.push_back(fmt::format("node.yaml still has {}, which applies again", kind.title(entry->value)));
    }
    return {};
  }

  /// A secret alone says which token logs in.
  Result<> check_tokens() {
    const std::vector<EntryPtr> tokens = written<Robot>();
    if (tokens.empty()) return {};
    std::map<std::string_view, int> users;
    for (const EntryPtr& entry : after_.all<Robot>())
      for (const access::RobotSecret& secret : entry->as<Robot>().secrets) ++users[secret.hash];
    for (const EntryPtr& entry : tokens) {
      const Robot& robot = entry->as<Robot>();
      if (robot.secrets.empty()) {
        warnings_.push_back(
            fmt::format("token {0} has no secret yet; `kraken token rotate {0}` prints one", robot.name));
      } else if (users[robot.secrets.front().hash] > 1) {
        return fail(Code::kConflict, "{}: another token has the same secret; give each its own", title_of(*entry));
      } else if (robot.expires <= author_.now) {
        warnings_.push_back(fmt::format("token {} has expired; give it a new secret", robot.name));
      }
    }
    return {};
  }

  /// Patterns can match one repository only if the literal start of one begins that of the other.
  Result<> check_webhooks() const {
    if (written<NotifiedEndpoint>().empty()) return {};
    const Kind& kind = *kinds()[kind_index<NotifiedEndpoint>()];
    std::map<std::string, std::set<const Entry*>, std::less<>> by_start;
    for (const EntryPtr& entry : after_.all<NotifiedEndpoint>())
      for (const std::string& pattern : kind.scope(entry->value))
        by_start[std::string(literal_start(pattern))].insert(entry.get());
    for (const auto& [start, own] : by_start) {
      std::set<const Entry*> all;
      for (std::size_t size = 0; size <= start.size(); ++size)
        if (const auto wider = by_start.find(std::string_view(start).substr(0, size)); wider != by_start.end())
          all.insert(wider->second.begin(), wider->second.end());
      const auto is_new = [this](const Entry* one) {
        return !one->source.is_file && before_.table<NotifiedEndpoint>().find(one->row).get() != one;
      };
      if (const auto added = std::ranges::find_if(all, is_new);
          added != all.end() && all.size() > kWebhooksOfRepositoryMax)
        return fail(Code::kTooLarge, "{}: a repository would have more than {} webhooks", title_of(**added),
                    kWebhooksOfRepositoryMax);
    }
    return {};
  }

  Result<> check_mirrors() const {
    const auto hosts_of = [](const Entry& entry) {
      return std::get<config::RegistryBackend>(entry.as<config::Mirror>().upstream(false).settings).hosts();
    };
    const std::vector<EntryPtr> mirrors = written<config::Mirror>();
    if (mirrors.empty()) return {};
    std::map<std::string, std::set<const Entry*>> by_host;
    for (const EntryPtr& entry : after_.all<config::Mirror>())
      for (const std::string& host : hosts_of(*entry)) by_host[host].insert(entry.get());
    for (const EntryPtr& entry : mirrors)
      for (const std::string& host : hosts_of(*entry))
        if (by_host[host].size() > 1)
          return fail(Code::kConflict, "{}: another mirror also stands for {}; merge the two", title_of(*entry), host);
    return {};
  }

  void warn_of_unknown_subjects() {
    std::set<std::string> subjects;
    for (const EntryPtr& entry : written<config::GroupMember>()) subjects.insert(entry->as<config::GroupMember>().who);
    for (const EntryPtr& entry : written<config::AccessRule>())
      subjects.insert(entry->as<config::AccessRule>().to.front());
    for (const std::string& subject : subjects)
      if (std::string warning = warning_about(subject, after_, author_); !warning.empty())
        warnings_.push_back(std::move(warning));
  }

  /// The prefixes that the entries of removed documents were about.
  std::set<std::string> abandoned_prefixes() const {
    std::set<std::string_view> documents{""};
    for (std::size_t kind = 0; kind < kKindCount; ++kind)
      for (const EntryPtr& entry : after_.table(kind).stored) documents.insert(entry->source.document);
    std::set<std::string> prefixes;
    for (std::size_t kind = 0; kind < kKindCount; ++kind)
      for (const EntryPtr& entry : before_.table(kind).changed_from(after_.table(kind))) {
        if (documents.contains(entry->source.document) || !entry->is_readable() || after_.table(kind).find(entry->row))
          continue;
        for (const std::string& pattern : kinds()[kind]->scope(entry->value)) prefixes.emplace(literal_start(pattern));
      }
    prefixes.erase("");
    return prefixes;
  }

  /// A team that is offboarded may have made tokens, rules and webhooks of its own.
  void warn_of_remaining_entries() {
    const std::set<std::string> prefixes = abandoned_prefixes();
    if (prefixes.empty()) return;
    const auto is_abandoned = [&](const std::string& pattern) {
      return std::ranges::any_of(prefixes, [&](const std::string& prefix) { return pattern.starts_with(prefix); });
    };
    for (const auto& entries : {after_.all<Robot>(), after_.all<config::AccessRule>(), after_.all<NotifiedEndpoint>()})
      for (const EntryPtr& entry : entries) {
        const Kind& kind = kind_of(entry->value);
        if (std::ranges::any_of(kind.scope(entry->value), is_abandoned) && kind.is_visible(*entry, author_))
          warnings_.push_back(
              fmt::format("{} still has access to the removed document's repositories; its source is {}",
                          kind.title(entry->value), entry->source.str()));
      }
  }

  /// A later user or token of that name would get them.
  void warn_of_remaining_rights() {
    std::set<std::string> gone;
    for (const EntryPtr& entry : before_.table<config::User>().changed_from(after_.table<config::User>()))
      if (!after_.table<config::User>().find(entry->row)) gone.insert("user:" + metadata::kUsers.rest_of(entry->row));
    for (const EntryPtr& entry : before_.table<Robot>().changed_from(after_.table<Robot>()))
      if (!after_.table<Robot>().find(entry->row))
        gone.insert(std::string(access::kRobotPrefix) + metadata::kRobots.rest_of(entry->row));
    const auto warn = [&](const Entry& entry, const std::string& subject) {
      if (gone.contains(subject) && kind_of(entry.value).is_visible(entry, author_))
        warnings_.push_back(fmt::format("{} is removed, but {} stays; its source is {}", subject,
                                        kind_of(entry.value).title(entry.value), entry.source.str()));
    };
    for (const EntryPtr& entry : after_.all<config::GroupMember>()) warn(*entry, entry->as<config::GroupMember>().who);
    for (const EntryPtr& entry : after_.all<config::AccessRule>())
      warn(*entry, entry->as<config::AccessRule>().to.front());
  }

  void warn_of_stopped_webhooks() {
    if (before_.version<config::WebhookHost>() == after_.version<config::WebhookHost>()) return;
    for (const EntryPtr& entry : after_.all<NotifiedEndpoint>())
      if (before_.problem_of(*entry).empty() && !after_.problem_of(*entry).empty())
        warnings_.push_back(title_of(*entry) + " gets no more events, because its host is no longer listed");
  }

  const Snapshot &before_, &after_;
  const Author& author_;
  Names warnings_;
};

}  // namespace

std::string warning_about(const std::string& subject, const Snapshot& snapshot, const Author& author) {
  const std::string name = subject.substr(subject.find(':') + 1);
  if (subject.starts_with(access::kRobotPrefix) && !snapshot.table<Robot>().find(metadata::kRobots.of(name)))
    return fmt::format("there is no token {}; see `kraken token ls`", name);
  if (name.contains('/')) return {};  // It may be of an issuer.
  if (subject.starts_with("user:") && !snapshot.table<config::User>().find(metadata::kUsers.of(name)) &&
      !author.is_in_users_file(name))
    return fmt::format("{} has no password; check the name, unless it logs in with a certificate", subject);
  if (!subject.starts_with("group:") || name == "users" || name == "agents") return {};
  const std::string prefix = metadata::kGroupMembers.of(name + " ");
  const auto& members = snapshot.table<config::GroupMember>().stored;
  const auto first = std::ranges::lower_bound(members, prefix, {}, &Entry::row);
  if (first != members.end() && (*first)->row.starts_with(prefix)) return {};
  return fmt::format("{} has no members yet; see `kraken group add`", subject);
}

Result<Names> check_consistency(const Snapshot& before, const Snapshot& after, const Author& author) {
  return Checker(before, after, author).run();
}

}  // namespace kraken::policy
