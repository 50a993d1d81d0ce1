#pragma once
// Every kind of setting. A setting is a named value in shard 0, of which every node has a replica. The selection for
// backups and the tables in docs/formats follow from these declarations. A released prefix never changes.

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/clock.h"
#include "src/base/message.h"
#include "src/node/metadata/state/declaration.h"

namespace kraken {
namespace access {
struct KnownToken;
struct NameHolder;
struct Robot;
}  // namespace access
namespace backup {
struct State;
}
namespace jobs {
struct Record;
}
namespace preheat {
struct Job;
}
namespace teams {
struct Block;
struct CachedFrom;
}  // namespace teams
namespace upkeep {
struct StoredRetention;
}
}  // namespace kraken

namespace kraken::metadata {

struct Setting {
  std::string name;
  std::string text{};
  std::uint64_t revision = 0;  // 0: there is no such setting

  bool exists() const { return revision != 0; }
  friend auto operator<=>(const Setting&, const Setting&) = default;
};

// A value is stored as text, in decimal, or as a JSON message. Another type has these two functions in its namespace.
template <class T>
std::string to_setting(const T& value) {
  return message_text(value);
}
template <class T>
Result<T> from_setting(std::string_view text, std::type_identity<T> /*type*/) {
  return parse_message<T>(text);
}
inline std::string to_setting(const std::string& value) { return value; }
inline std::string to_setting(std::uint64_t value) { return std::to_string(value); }
inline std::string to_setting(Duration value) { return std::to_string(value.count()); }
inline Result<std::string> from_setting(std::string_view text, std::type_identity<std::string> /*type*/) {
  return std::string(text);
}
Result<std::uint64_t> from_setting(std::string_view text, std::type_identity<std::uint64_t> type);
Result<Duration> from_setting(std::string_view text, std::type_identity<Duration> type);

/// The full name of a setting whose value is a T.
template <class T>
struct SettingName : std::string {};

template <class T = std::string>
struct SettingKind {
  state::RequiredText prefix;  // without a slash at its end, the name of the only one
  state::RequiredText about;   // the rest of the name, and the value
  state::InBackups backup;
  state::RequiredText ends;  // what removes such a setting

  SettingName<T> of(std::string_view rest = {}) const { return {std::string(prefix).append(rest)}; }
  bool has(std::string_view name) const { return name.starts_with(prefix); }
  /// REQUIRES: has(name).
  std::string rest_of(std::string_view name) const { return std::string(name.substr(prefix.size())); }
  static Result<T> value_of(const Setting& setting) { return from_setting(setting.text, std::type_identity<T>()); }
};

// Nodes follow all kinds below each of these prefixes.
inline constexpr std::string_view kRightsPrefix = "access/", kPolicyPrefix = "policy/", kPreheatPrefix = "preheat/";

inline constexpr state::RequiredText kByOperator = "When an operator removes it",
                                     kWithOldJobs =
                                         "[Old records](../operations/monitoring.md#background-jobs) are pruned";
inline constexpr state::InBackups kSaved = state::saved("Its value");

inline constexpr SettingKind<> kUsers{
    .prefix = "access/user/", .about = "`NAME`: a bcrypt hash", .backup = kSaved, .ends = kByOperator};

inline constexpr SettingKind<> kGroupMembers{
    .prefix = "access/group/", .about = "`GROUP SUBJECT`: empty", .backup = kSaved, .ends = kByOperator};

inline constexpr SettingKind<> kRules{.prefix = "access/rule/",
                                      .about = "`SUBJECT PATTERN`: permissions, separated by commas",
                                      .backup = kSaved,
                                      .ends = kByOperator};

inline constexpr SettingKind<> kOnlyRules{
    .prefix = "access/only-rules",
    .about = "Empty. The cluster's first rules are stored, and are not given again",
    .backup = kSaved,
    .ends = state::kFixed};

inline constexpr SettingKind<> kRevokedKeys{
    .prefix = "access/revoked-key/",
    .about = "`FINGERPRINT`: the Unix time after which it may be deleted; empty for never",
    .backup = kSaved,
    .ends = "With the certificate of a replaced agent; never if an operator revoked the key"};

inline constexpr SettingKind<> kRevokedNames{
    .prefix = "access/revoked-name/",
    .about = "`ROLE/LABEL`: the Unix time of the revocation",
    .backup = kSaved,
    .ends = "An agent's [revocation](../guides/tls.md#revoke-a-certificate) ends with its certificate; others stay"};

inline constexpr SettingKind<> kRevocationEnds{.prefix = "expiry/revoked-agent/",
                                               .about = "`LABEL/`: the Unix time at which that revocation may end",
                                               .backup = kSaved,
                                               .ends = "With the revocation"};

inline constexpr SettingKind<> kClosed{.prefix = "cluster/closed",
                                       .about = "Empty. A node without logins must not serve this cluster",
                                       .backup = kSaved,
                                       .ends = "When every node runs with `access.open`"};

inline constexpr SettingKind<access::NameHolder> kAgentNames{
    .prefix = "agent/",
    .about = "`LABEL/`: the certificate as JSON, `{key, until}`",
    .backup = kSaved,
    .ends = "`enrollment.grace` after the certificate"};

inline constexpr SettingKind<access::KnownToken> kJoinTokens{
    .prefix = "join/",
    .about = "`ID`: an enrollment token as JSON, `{secret, uses, until, replaces}`",
    .backup = state::not_saved("Tokens may have been used or revoked, so they are invalid"),
    .ends = "With the token"};

inline constexpr SettingKind<access::Robot> kRobots{
    .prefix = "policy/robot/",
    .about = "`NAME`: a JSON `Robot` (`src/node/access/robots.h`)",
    .backup = kSaved,
    .ends = "When an operator removes the token, or 90 days after its expiry"};

inline constexpr SettingKind<> kDisabledSubjects{.prefix = "policy/disabled/",
                                                 .about = "`SUBJECT`: empty",
                                                 .backup = kSaved,
                                                 .ends = "When an operator enables the subject"};

inline constexpr SettingKind<std::uint64_t> kQuotas{
    .prefix = "policy/quota/", .about = "`PATTERN`: bytes", .backup = kSaved, .ends = kByOperator};

inline constexpr SettingKind<teams::Block> kBlocks{
    .prefix = "policy/block/",
    .about = "`DIGEST/COVERED_DIGEST`: a JSON `Block` (`src/api/messages/teams.h`)",
    .backup = kSaved,
    .ends = kByOperator};

inline constexpr SettingKind<std::uint64_t> kLoginsEnded{
    .prefix = "policy/logins-ended/",
    .about = "`SUBJECT`: when it was last disabled, in Unix milliseconds",
    .backup = kSaved,
    .ends = "After 30 days, the longest login"};
inline constexpr SettingKind<> kHadTeams{
    .prefix = "policy/had-teams",
    .about = "Empty. `admin` on a pattern already made a team administrator in this cluster, so no upgrade widens it",
    .backup = state::kPerCluster,
    .ends = state::kFixed};
inline constexpr SettingKind<teams::CachedFrom> kCachedFrom{
    .prefix = "policy/cached-from/",
    .about =
        "`REPOSITORY`: a JSON `CachedFrom` (`src/api/messages/teams.h`), its upstream and whether it is private there",
    .backup = kSaved,
    .ends = "30 days after the repository's last manifest, and no sooner than two undo periods"};
inline constexpr SettingKind<upkeep::StoredRetention> kRetentionRules{
    .prefix = "policy/retention/",
    .about = "`PATTERN`: a JSON `StoredRetention` (`src/api/messages/retention.h`)",
    .backup = kSaved,
    .ends = kByOperator};

// Only documents write the following kinds (src/node/policy).
inline constexpr state::RequiredText kWithEntry = "When its document no longer has it";
inline constexpr SettingKind<> kDocuments{
    .prefix = "policy/document/",
    .about = "`NAME`: who last applied it. Each change of its entries rewrites it",
    .backup = kSaved,
    .ends = "With the document's last entry"};
inline constexpr SettingKind<> kProtections{.prefix = "policy/protect/",
                                            .about = "`PATTERN TAGS`: what is refused, separated by commas",
                                            .backup = kSaved,
                                            .ends = kWithEntry};
inline constexpr SettingKind<> kWebhookHosts{
    .prefix = "policy/webhook-host/", .about = "`HOST[:PORT]`: empty", .backup = kSaved, .ends = kWithEntry};
inline constexpr SettingKind<> kWebhooks{.prefix = "policy/webhook/",
                                         .about = "`DOCUMENT NAME`: its YAML, with `***` for each secret",
                                         .backup = kSaved,
                                         .ends = kWithEntry};
inline constexpr SettingKind<> kMirrors{.prefix = "policy/mirror/",
                                        .about = "`HOST`: its YAML, with `***` for each secret",
                                        .backup = kSaved,
                                        .ends = kWithEntry};
inline constexpr SettingKind<> kRemotes{.prefix = "policy/remote/",
                                        .about = "`NAME`: its YAML, with `***` for each secret",
                                        .backup = kSaved,
                                        .ends = kWithEntry};
inline constexpr SettingKind<> kSecrets{
    .prefix = "policy/secret/",
    .about = "The name of a webhook's, mirror's or remote's setting: a JSON `Secrets` (`src/api/messages/policy.h`)",
    .backup = state::not_saved("A restore names the documents that must be applied again"),
    .ends = "With that setting"};
inline constexpr SettingKind<std::uint64_t> kReviews{
    .prefix = "policy/review/",
    .about = "`PATTERN`: when a retention or protection rule last ended there, in Unix milliseconds",
    .backup = kSaved,
    .ends = "After a day, during which scheduled retention skips those repositories"};

inline constexpr SettingKind<> kPins{
    .prefix = "cache/pins/", .about = "`IMAGE`: empty", .backup = kSaved, .ends = kByOperator};

inline constexpr SettingKind<Duration> kDefaultCacheExpiry{
    .prefix = "installation/cache_expiry", .about = "Nanoseconds", .backup = state::kPerCluster, .ends = state::kFixed};

inline constexpr SettingKind<> kDeletionPaused{
    .prefix = "gc/paused",
    .about = "Empty. While it exists, garbage collection, retention, cache expiry and cleanup delete nothing",
    .backup = state::kPerCluster,
    .ends = "By `kraken gc run`"};

inline constexpr SettingKind<> kPreheatOnly{
    .prefix = "upgrade/preheat-only",
    .about = "Empty. `admin` on a pattern allowed only preheating in this cluster, so nodes refuse files that have it",
    .backup = state::kPerCluster,
    .ends = "After `kraken rollout finish`"};

inline constexpr SettingKind<Duration> kPullsNotedSince{.prefix = "pulls/noted_since",
                                                        .about = "The time of shard 0, in nanoseconds",
                                                        .backup = state::kPullTimes,
                                                        .ends = state::kFixed};

inline constexpr SettingKind<backup::State> kBackupState{.prefix = "backup/state",
                                                         .about = "A JSON `State` (`src/node/backup/state.h`)",
                                                         .backup = state::kPerCluster,
                                                         .ends = state::kFixed};

inline constexpr SettingKind<> kSurveyedBackends{
    .prefix = "backup/surveyed/",
    .about = "The SHA-256 of a backend's name: that name. The backend was empty or has been listed",
    .backup = state::kPerCluster,
    .ends = state::kFixed};

inline constexpr SettingKind<preheat::Job> kPreheatJobs{
    .prefix = "preheat/jobs/",
    .about = "`ID`: a JSON `Job` (`src/node/preheat/jobs.h`). Its `include` and `unpack` may be absent",
    .backup = state::kPerCluster,
    .ends = kWithOldJobs};

inline constexpr SettingKind<> kPreheatAgents{.prefix = "preheat/agents/",
                                              .about = "`ID/N`: agents of that job, one per line",
                                              .backup = state::kPerCluster,
                                              .ends = "When the job has ended"};

inline constexpr SettingKind<jobs::Record> kJobRuns{
    .prefix = "jobs/runs/",
    .about = "`ID`: a JSON `Record` (`src/api/messages/jobs.h`), rewritten every three seconds while the job runs",
    .backup = state::kPerCluster,
    .ends = kWithOldJobs};

inline constexpr SettingKind<> kJobCancels{.prefix = "jobs/cancel/",
                                           .about = "`ID`: empty; tells the job's node to stop it",
                                           .backup = state::kPerCluster,
                                           .ends = kWithOldJobs};

inline constexpr SettingKind<> kJobSchedules{
    .prefix = "jobs/schedules/",
    .about =
        "`KIND/SUBJECT/since`: the start of the schedule, a space, and the checksums of its configuration. "
        "`KIND/SUBJECT/SHARD`: the end of the last successful or cancelled run. Both in Unix milliseconds",
    .backup = state::kPerCluster,
    .ends = "By cleanup, 30 days after the schedule left the configuration"};

/// A setting of a kind that is missing here cannot be written.
constexpr void for_each_setting_kind(auto each) {
  [&](const auto&... kind) { (each(kind), ...); }(
      kUsers, kGroupMembers, kRules, kOnlyRules, kRevokedKeys, kRevokedNames, kRevocationEnds, kClosed, kAgentNames,
      kJoinTokens, kRobots, kDisabledSubjects, kQuotas, kBlocks, kLoginsEnded, kHadTeams, kCachedFrom, kRetentionRules,
      kPins, kDefaultCacheExpiry, kDeletionPaused, kPreheatOnly, kPullsNotedSince, kBackupState, kSurveyedBackends,
      kPreheatJobs, kPreheatAgents, kJobRuns, kJobCancels, kJobSchedules, kDocuments, kProtections, kWebhookHosts,
      kWebhooks, kMirrors, kRemotes, kSecrets, kReviews);
}

/// Whether a declared kind has this name.
bool is_declared_setting(std::string_view name);
/// Whether that kind is saved in backups.
bool is_saved_setting(std::string_view name);

}  // namespace kraken::metadata
