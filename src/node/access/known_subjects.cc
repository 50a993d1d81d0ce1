#include "src/node/access/known_subjects.h"

#include <algorithm>
#include <ranges>

#include "src/base/printable.h"
#include "src/net/identity.h"
#include "src/node/access/agent_names.h"
#include "src/node/metadata/settings.h"
#include "src/node/policy/rights_rows.h"

namespace kraken::access {
namespace {

constexpr std::string_view kUserKind = "user:", kAgentKind = "agent:", kGroupKind = "group:", kNodeKind = "node:";

std::string without_kind(std::string_view subject) { return std::string(subject.substr(subject.find(':') + 1)); }

bool is_of_issuer(std::string_view subject, const std::vector<config::Issuer>& issuers) {
  return std::ranges::any_of(issuers, [&](const config::Issuer& issuer) {
    const std::string prefix = subject_prefix(issuer);
    return subject.starts_with(prefix) && subject.size() > prefix.size();
  });
}

bool can_exist(std::string_view subject, const std::vector<config::Issuer>& issuers) {
  const std::string name = without_kind(subject);
  if (name.empty() || std::ranges::any_of(name, [](unsigned char c) { return c < ' ' || c == 0x7f; })) return false;
  if (subject.starts_with(kUserKind))
    return is_of_issuer(subject, issuers) || net::is_identity_word(name) ||
           (Htpasswd::check_user(name) && !name.contains('*'));
  if (subject.starts_with(kRobotPrefix)) return TagName::parse(name).has_value();
  if (subject.starts_with(kAgentKind)) return net::is_identity_word(name);
  if (!subject.starts_with(kGroupKind)) return subject == kAnyone;
  const bool can_be_created = policy::member_row(name, "user:any").has_value();
  return can_be_created || name == "users" || name == "agents" ||
         std::ranges::any_of(issuers, [](const config::Issuer& issuer) { return !issuer.groups.empty(); });
}

/// Without asking other nodes.
net::Task<bool> is_on_record(SubjectRecords records, const std::vector<metadata::Setting>& rights,
                             std::string subject) {
  const std::string name = without_kind(subject);
  if (subject.starts_with(kNodeKind))
    co_return std::ranges::contains(records.nodes.members(), name, &peers::Member::label);
  const bool is_named =
      std::ranges::any_of(rights, [&](const auto& row) { return policy::is_about(row.name, subject); });
  if (records.gate.has_issuer(subject)) co_return is_named;  // a pattern among its rules would match any name
  if (subject.starts_with(kRobotPrefix)) co_return records.gate.knows(subject);
  // A rule for a name that no certificate can have proves nothing: an issuer's user may have been meant there too.
  if (net::is_identity_word(name) && (is_named || !records.gate.patterns_granted_to(subject).empty())) co_return true;
  if (subject.starts_with(kUserKind)) co_return records.gate.knows(subject);
  KR_CO_TRY(const auto enrollment, co_await records.metadata.settings().get(AgentNames::row_of(name)));
  co_return enrollment.exists();
}

net::Task<api::Names> known_among(SubjectRecords records, api::Names subjects, std::string remedy) {
  KR_CO_TRY(const auto rights, co_await records.metadata.settings().list(metadata::kRightsPrefix));
  api::Names known, others;
  for (const std::string& subject : subjects) {
    KR_CO_TRY(const bool is_known, co_await is_on_record(records, rights, subject));
    (is_known ? known : others).push_back(subject);
  }
  if (others.empty()) co_return known;

  const api::Permissions::Subjects request{fmt::to_string(fmt::join(others, " "))};
  KR_CO_TRY(const auto answers, co_await records.nodes.call_all(api::kPermissions.node_seen(request),
                                                                peers::ready(seen_here(records.gate, request))));
  for (const std::string& subject : others)
    if (std::ranges::any_of(answers.values, [&](const api::SeenSubjects& node) {
          return std::ranges::contains(node.subjects, subject);
        }))
      known.push_back(subject);
  if (!known.empty()) co_return known;
  if (!answers.errors.empty())
    co_return fail(Code::kUnavailable, "{} is not known here, and not every node could be asked ({}); {}",
                   fmt::join(subjects, " or "), fmt::join(answers.unanswered(), "; "), remedy);
  co_return fail(Code::kNotFound,
                 "the cluster has no record of {}, and no node has seen that name since it started; {}",
                 fmt::join(subjects, " or "), remedy);
}

}  // namespace

Result<> check_subject(std::string_view subject, const std::vector<config::Issuer>& issuers) {
  if (can_exist(subject, issuers)) return {};
  const std::string shown = printable(subject.substr(0, 200));
  if (subject.starts_with(kUserKind) && subject.contains("://"))
    return fail(Code::kInvalidArgument,
                "\"{}\" is no user of a configured issuer; write user:ISSUER/NAME with the `issuer` of access.issuers",
                shown);
  return fail(Code::kInvalidArgument,
              "invalid subject \"{}\": nobody can have that name; use user:NAME, user:ISSUER/NAME, robot:NAME, "
              "agent:LABEL, group:NAME or anyone",
              shown);
}

Result<api::Names> subjects_named(std::string_view name, const std::vector<config::Issuer>& issuers) {
  if (name.empty() || name == kAnyone || name.starts_with(kNodeKind) || name.starts_with(kGroupKind) ||
      name.contains('*'))
    return fail(Code::kInvalidArgument, "name one subject: user:NAME, robot:NAME or agent:LABEL");
  const bool has_kind = name.starts_with(kUserKind) || name.starts_with(kAgentKind) || name.starts_with(kRobotPrefix);
  const std::string own = fmt::format("{}{}", has_kind ? std::string_view() : kUserKind, name);
  api::Names spellings{own};
  if (own.starts_with(kUserKind) && !is_of_issuer(own, issuers) && !own.contains("://"))
    for (const config::Issuer& issuer : issuers) spellings.push_back(subject_prefix(issuer) + without_kind(own));
  api::Names subjects;
  for (const std::string& one : spellings)
    if (can_exist(one, issuers)) subjects.push_back(escape_name(one));
  if (subjects.empty()) KR_CHECK(check_subject(own, issuers));
  return subjects;
}

Result<std::string> only_subject(std::string_view name, const api::Names& subjects) {
  if (subjects.size() == 1) return subjects.front();
  if (const auto exact = std::ranges::find(subjects, escape_name(name)); exact != subjects.end()) return *exact;
  return fail(Code::kInvalidArgument, "{} is ambiguous; name one of {}", printable(name), fmt::join(subjects, ", "));
}

net::Task<api::Names> find_subjects(SubjectRecords records, std::string name) {
  KR_CO_TRY(api::Names subjects, subjects_named(name, records.gate.issuers()));
  co_return co_await known_among(records, std::move(subjects), "check the name, or pass --unknown");
}

net::Task<> find_certificate_holder(SubjectRecords records, std::string name) {
  const std::string role = name.substr(0, name.find('/'));
  const std::string subject =
      fmt::format("{}:{}", role == "client" ? "user" : role, escape_name(name.substr(role.size() + 1)));
  if (records.gate.has_issuer(subject))
    co_return fail(Code::kNotFound, "{} logs in at an issuer, and has no certificate; run `kraken user disable`",
                   subject);
  KR_CO_TRY(const auto earlier, co_await records.metadata.settings().get(metadata::kRevokedNames.of(name)));
  if (earlier.exists()) co_return Result<>();  // it has removed an agent's enrollment
  std::string remedy = "check the name, or pass --unknown";
  if (role == "client") remedy += ". For the user of an issuer, run `kraken user disable`";
  api::Names subjects{subject};
  KR_CO_CHECK(co_await known_among(records, std::move(subjects), std::move(remedy)));
  co_return Result<>();
}

api::SeenSubjects seen_here(const Gate& gate, const api::Permissions::Subjects& request) {
  api::SeenSubjects seen;
  for (const auto word : std::views::split(request.subjects, ' '))
    if (std::string subject(word.begin(), word.end()); gate.authenticator().has_seen(subject))
      seen.subjects.push_back(std::move(subject));
  return seen;
}

}  // namespace kraken::access
