#pragma once
// The routes for repositories, tags, permissions, quotas and preheating.

#include "src/api/messages/admin.h"
#include "src/api/messages/common.h"
#include "src/api/messages/policy.h"
#include "src/api/messages/preheat.h"
#include "src/api/messages/retention.h"
#include "src/api/messages/teams.h"

namespace kraken::api {

inline constexpr http::Ports kClientPorts{kAdminPort, kRegistryPort};

inline constexpr struct Catalog {
  struct Search {
    std::string name{}, q{}, after{};
    std::uint64_t limit = 100;
    std::string sort = "name";  // of tags; or "time"
    bool signatures = true;     // of tags by time
    void fields(this auto& s, auto each) { KR_SPARSE(name, q, after) KR_ADDED(limit, sort, signatures) }
  };
  struct Change {
    std::string tag{};
    std::optional<std::uint64_t> if_revision{};  // 0: the tag must not exist
    std::optional<std::string> to{}, revert{};   // a digest or tag; a revision or "previous"
    void fields(this auto& s, auto each) { KR_REQUIRED(tag) KR_SPARSE(if_revision, to, revert) }
  };
  static constexpr Route read(std::string_view path) { return admin(kGet, path, kMayPull, kClientPorts); }

  Typed<Search, RepositoryList> repositories{admin(kGet, "/catalog/repositories", kToken, kClientPorts)};
  Typed<Search, TagList> tags{read("/catalog/tags/<name...>")};
  Typed<Search, UntaggedList> untagged{read("/catalog/untagged/<name...>")};
  Typed<ByName, RepositorySize> size{read("/catalog/size/<name...>")};
  Typed<ByName, StoredName> stored_name{admin(kGet, "/catalog/name", kToken, kClientPorts)};
  Typed<Change, TagHistory> history{read("/catalog/history/<tag...>")};
  Typed<Change, Tag> tag{read("/catalog/tag/<tag...>")},
      set_tag{{kPut, tag.path, kClientPorts, kMayPush, kSetTag, kAdministration},
              {.timeout = std::chrono::minutes(1)}};  // it may wait for write-through
  Typed<Change, RemovedTag> remove_tag{{kDelete, tag.path, kClientPorts, kMayDelete, kDeleteManifest, kAdministration}};
} kCatalog;

inline constexpr struct Repositories {
  Typed<ByName, RepositoryContent> show{team(kGet, "/repository")};
  Typed<ByName, JobOutput> remove{team(kDelete, "/repository")};
  Typed<ByName, DeletedTags> deleted{team(kGet, "/deleted")};
  Typed<ByName, Undeleted> undelete{team(kPost, "/deleted")};
} kRepositories;

inline constexpr struct Permissions {
  struct Rule {
    std::string to{}, repositories{}, may{};  // to revoke all, `may` is empty
    void fields(this auto& s, auto each) { KR_ADDED(to, repositories, may) }
  };
  struct Question {
    std::string as{}, repository{}, verb{};
    void fields(this auto& s, auto each) { KR_ADDED(as, repository, verb) }
  };
  struct Member {
    std::string name{}, who{};
    void fields(this auto& s, auto each) { KR_ADDED(name, who) }
  };
  struct Certificate {
    std::string name{}, key{};  // "ROLE/LABEL"; a SHA-256
    bool unknown = true;        // only warn of a name that the cluster does not know, as when retiring a list of hosts
    void fields(this auto& s, auto each) { KR_SPARSE(name, key) KR_ADDED(unknown) }
  };
  struct User {
    std::string name{};
    bool replace = false;
    void fields(this auto& s, auto each) { KR_ADDED(name) KR_SPARSE(replace) }
  };
  struct Subjects {
    std::string subjects{};  // separated by spaces
    void fields(this auto& s, auto each) { KR_REQUIRED(subjects) }
  };
  Typed<void, Directory> list{team(kGet, "/rights"), 2};
  Typed<void, admin::RightsState> node_state{list.with(kThisNode), {.timeout = std::chrono::milliseconds(2500)}};
  Typed<Question, Explanation> explain{team(kGet, "/rights/explain"), 2};
  Typed<Rule, Saved> grant{team(kPut, "/rights/rules"), 2}, revoke{team(kDelete, "/rights/rules"), 2};
  /// The body of `put_user` and `change_password` is the password's bcrypt hash.
  static constexpr Limits kHash{.body_bytes = 256};
  Typed<User, Saved, std::string> put_user{admin(kPut, "/rights/users"), kHash, 2};
  Typed<ByName, Saved> remove_user{admin(kDelete, "/rights/users"), 2};
  Typed<void, Saved, std::string> change_password{team(kPut, "/rights/password", kAuthenticated), kHash, 2};
  Typed<Member, Saved> add_member{team(kPut, "/rights/groups"), 2}, remove_member{team(kDelete, "/rights/groups"), 2};
  Typed<void, Revocations> revocations{admin(kGet, "/rights/revocations"), 2};
  Typed<Certificate, Saved> revoke_certificate{admin(kPut, "/rights/revocations"), 2};
  Typed<Subjects, SeenSubjects> node_seen{admin(kGet, "/internal/v1/seen")};
} kPermissions;

inline constexpr struct Teams {
  struct Robot {
    std::string name{}, may{}, on{}, ttl{}, overlap{};
    void fields(this auto& s, auto each) { KR_SPARSE(name, may, on, ttl, overlap) }
  };
  struct Subject {
    std::string subject{};
    bool unknown = false;  // also a name that the cluster does not know
    void fields(this auto& s, auto each) { KR_ADDED(subject) KR_SPARSE(unknown) }
  };
  struct Block {
    std::string digest{}, reason{};
    void fields(this auto& s, auto each) { KR_SPARSE(digest, reason) }
  };
  struct Quota {
    std::string repositories{}, size{};
    void fields(this auto& s, auto each) { KR_SPARSE(repositories, size) }
  };
  /// Periods are durations such as "30d".
  struct Retention {
    std::string repositories{}, tags{};
    std::uint64_t newest = 0;
    std::string pushed_within{}, pulled_within{}, untagged{};
    bool replace = false;
    void fields(this auto& s, auto each) {
      KR_REQUIRED(repositories) KR_SPARSE(tags, newest, pushed_within, pulled_within, untagged, replace)
    }
  };

  struct Rows {
    std::string prefix{};
    void fields(this auto& s, auto each) { KR_ADDED(prefix) }
  };
  struct OfRepository {
    std::string repository{};
    void fields(this auto& s, auto each) { KR_ADDED(repository) }
  };
  struct OfPulls {
    std::string image{};
    std::string blobs{};  // instead of an image: prefixes of digests, separated by commas
    std::string agent{};  // a prefix of names
    void fields(this auto& s, auto each) { KR_SPARSE(image, blobs, agent) }
  };
  Typed<void, policy::ApplyResult, policy::ApplyRequest> apply_policy{
      team(kPut, "/policy"), {.body_bytes = 4 << 20, .response_bytes = 64 << 20, .timeout = std::chrono::minutes(1)}};
  Typed<policy::ExportQuery, policy::Export> export_policy{team(kGet, "/policy"), {.response_bytes = 64 << 20}};
  Typed<void, teams::RobotList> tokens{team(kGet, "/rights/tokens")};
  Typed<Robot, teams::Applied> create_token{team(kPut, tokens.path)}, rotate_token{team(kPatch, tokens.path)},
      remove_token{team(kDelete, tokens.path)};
  Typed<void, teams::NameList> disabled{admin(kGet, "/rights/disabled")};
  Typed<Subject, teams::Applied> disable{admin(kPut, disabled.path)}, enable{admin(kDelete, disabled.path)};
  Typed<void, teams::Blocks> blocks{admin(kGet, "/blocks")}, announce_blocks{admin(kPost, "/blocks")};
  Typed<Block, teams::Applied> block{admin(kPut, "/blocks")}, unblock{admin(kDelete, "/blocks")};
  static constexpr Limits kAsksAgents{.response_bytes = 32 << 20, .timeout = std::chrono::seconds(90)};
  Typed<ByDigest, teams::Whereabouts> where{team(kGet, "/where"), kAsksAgents};
  Typed<OfPulls, admin::Pulls> pulls{team(kGet, "/pulls"), kAsksAgents};
  Typed<void, teams::Applied> write_pulls{admin(kGet, "/internal/v1/pulls")};
  Typed<OfRepository, admin::Fetches> node_fetches{admin(kGet, "/internal/v1/fetches")};
  Typed<Quota, teams::UsageReport> usage{admin(kGet, "/usage", kAuthenticated, kClientPorts)};
  Typed<Quota, teams::Applied> set_quota{admin(kPut, "/quotas")}, remove_quota{admin(kDelete, "/quotas")};
  Typed<void, upkeep::StoredRetentions> retention_rules{team(kGet, "/retention/rules")};
  Typed<Retention, teams::Applied> set_retention{team(kPut, retention_rules.path)},
      remove_retention{team(kDelete, retention_rules.path)};
  Typed<Quota, teams::Applied> open_cached{admin(kPost, "/cache/open")};
  Typed<Subject, teams::CancelledUploads> cancel_uploads{admin(kDelete, "/uploads")},
      cancel_node_uploads{cancel_uploads.with(kThisNode)};
  Typed<void, teams::UsageReport> node_traffic{admin(kGet, "/internal/v1/traffic")};
  Typed<Rows, teams::Applied> catch_up{admin(kGet, "/internal/v1/policy"), {.timeout = std::chrono::seconds(10)}};
  Typed<OfRepository, teams::NameList> lent_secrets{admin(kGet, "/internal/v1/lent-secrets")};
} kTeams;

inline constexpr struct Preheat {
  static constexpr std::chrono::seconds kWaitMax{1};
  struct Watch {
    std::string id{};
    bool wait = false;  // for the end of the job, up to kWaitMax
    void fields(this auto& s, auto each) { KR_REQUIRED(id) KR_SPARSE(wait) }
  };
  Typed<void, PreheatJobs> list{team(kGet, "/preheat", kAuthenticated)};
  Typed<void, PreheatJob, PreheatRequest> start{team(kPut, "/preheat", kAuthenticated), {.body_bytes = 4 << 20}};
  Typed<Watch, PreheatJob> get{team(kGet, "/preheat/<id>", kAuthenticated)};
  Typed<ById, PreheatJob> cancel{team(kDelete, "/preheat/<id>", kAuthenticated)};
  Route notify = admin(kPost, "/registry/notifications", kAuthenticated, kRegistryPort);
  // Harbor appends these two paths to the endpoint that it is given, which is the only place to name agents.
  Route notify_agents = admin(kPost, "/preheat/<agents>/registry/notifications", kAuthenticated, kRegistryPort);
  Route health = admin(kGet, "/preheat/<agents>/health", kAnybody, kRegistryPort);
  Route notify_unpack = admin(kPost, "/preheat/<agents>/unpack/registry/notifications", kAuthenticated, kRegistryPort);
  Route unpack_health = admin(kGet, "/preheat/<agents>/unpack/health", kAnybody, kRegistryPort);
  static constexpr Limits kOfAllAgents{.response_bytes = 16 << 20, .timeout = std::chrono::seconds(3)};
  Typed<void, preheat::NodeAgents> node_agents{admin(kGet, "/internal/v1/preheat/agents"), kOfAllAgents};
  Typed<ById, preheat::NodeProgress> node_progress{admin(kGet, "/internal/v1/preheat/progress/<id>"), kOfAllAgents};
  Typed<ById, void> node_news{admin(kPost, "/internal/v1/preheat/progress/<id>")};
} kPreheat;

}  // namespace kraken::api
