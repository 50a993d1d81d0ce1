#include "src/node/servers/admin/cluster/rights.h"

#include <algorithm>

#include "http/request_info.h"
#include "src/api/binder.h"
#include "src/api/teams.h"
#include "src/core/repository_pattern.h"
#include "src/node/access/agent_names.h"
#include "src/node/access/author.h"
#include "src/node/access/await_settings.h"
#include "src/node/access/known_subjects.h"
#include "src/node/health/status.h"
#include "src/node/metadata/settings.h"
#include "src/node/peers/agents.h"
#include "src/node/policy/commands.h"
#include "src/node/policy/consistency.h"
#include "src/node/policy/rights_rows.h"

namespace kraken::admin {
namespace {

using access::Directory;
using api::Permissions;
using api::Saved;
using http::RequestHead;
using SharedRights = std::shared_ptr<const RightsDeps>;

net::Task<std::shared_ptr<const policy::Snapshot>> current_rights(SharedRights deps) {
  return deps->policy->current({std::string(metadata::kRightsPrefix)});
}

net::Task<Saved> behind(SharedRights deps) {
  const health::StatusDeps& cluster = *deps->cluster;
  KR_CO_TRY(const Strings nodes, co_await access::wait_until_applied(*cluster.nodes, *deps->metadata, *cluster.followed,
                                                                     std::string(metadata::kRightsPrefix)));
  co_return Saved{nodes};
}

net::Task<bool> put(SharedRights deps, std::string name, std::optional<std::string> value) {
  return deps->metadata->settings().put_text(std::move(name), std::move(value));
}

/// A change that leaves the access in place is an error, so that no client takes it for a success.
Result<> check_nothing_remains(const Strings& remains) {
  if (remains.empty()) return {};
  return fail(Code::kConflict, "the change is saved, but {}", fmt::join(remains, "; "));
}

// ---- certificates

/// `name` is "<role>/<label>".
net::Task<void> revoke_name(SharedRights deps, std::string name) {
  const auto second = std::chrono::floor<std::chrono::seconds>(system_clock().wall());
  KR_CO_CHECK(co_await put(deps, metadata::kRevokedNames.of(name), std::to_string(second.time_since_epoch().count())));
  // Certificates have whole seconds. One issued after the response must fall into the next.
  constexpr std::chrono::seconds kTick{1};
  co_return co_await net::sleep_for(
      std::clamp<Duration>(second + kTick - system_clock().wall(), Duration::zero(), kTick));
}

/// Lets the revocation that follows end with the agent's certificate, unless an earlier one lasts longer.
net::Task<void> limit_revocation(SharedRights deps, std::string label, metadata::Setting reservation) {
  const metadata::Settings settings = deps->metadata->settings();
  const std::string until = access::AgentNames::expiry_of(reservation, system_clock().wall());
  KR_CO_TRY(const auto earlier, co_await settings.get(metadata::kRevokedNames.of("agent/" + label)));
  co_return co_await settings.update(access::AgentNames::expiry_row_of(label), [&](std::optional<std::string>& limit) {
    if (!until.empty() && (!earlier.exists() || (limit && *limit <= until))) limit = until;
    return Result<>();
  });
}

net::Task<Saved> revoke_certificate(SharedRights deps, Permissions::Certificate request) {
  const auto& [name, key, accepts_unknown] = request;
  std::string warning;
  if (key.empty() && name.starts_with("agent/")) {
    KR_CO_TRY(const health::Fleet fleet, co_await deps->cluster->fleet->list());
    KR_CO_TRY(warning, peers::check_revocation(fleet, name.substr(name.find('/') + 1)));
  }
  const std::string role = name.substr(0, name.find('/'));
  const std::string label = name.substr(std::min(role.size() + 1, name.size()));
  if (!key.empty()) {
    KR_CO_TRY(const Digest fingerprint, Digest::from_hex(key));
    KR_CO_CHECK(co_await put(deps, metadata::kRevokedKeys.of(fingerprint.hex()), ""));
  } else if (!label.empty() && (role == "client" || role == "agent" || role == "node")) {
    if (role == "node" && label == deps->cluster->self)
      co_return fail(Code::kConflict, "a node cannot revoke itself; use another node with --host");
    const access::SubjectRecords records{*deps->metadata, *deps->gate, *deps->cluster->nodes};
    const auto found = co_await access::find_certificate_holder(records, name);
    if (!found && !accepts_unknown) co_return std::unexpected(found.error());
    if (!found) warning = fmt::format("no {} is known as {}", role, label);
    if (role == "agent") {
      KR_CO_TRY(const auto reservation, co_await deps->metadata->settings().get(access::AgentNames::row_of(label)));
      if (reservation.exists()) KR_CO_CHECK(co_await limit_revocation(deps, label, reservation));
    }
    KR_CO_CHECK(co_await revoke_name(deps, name));
    // Frees the name, and makes enrolling again cost a token.
    if (role == "agent") KR_CO_CHECK(co_await put(deps, access::AgentNames::row_of(label), std::nullopt));
  } else {
    co_return fail(Code::kInvalidArgument,
                   "specify a key, or a name of the form client/NAME, agent/NAME or node/LABEL");
  }
  KR_CO_TRY(Saved answer, co_await behind(deps));
  answer.warning = warning;
  if (role == "node") std::erase(answer.behind, label);
  co_return answer;
}

net::Task<api::Revocations> list_revocations(SharedRights deps) {
  KR_CO_TRY(const auto snapshot, co_await current_rights(deps));
  const net::Revocations revoked = Directory::of(*snapshot).revocations();
  co_return api::Revocations{revoked.keys, revoked.names};
}

// ---- users and groups

net::Task<Saved> put_user(SharedRights deps, Permissions::User request, std::string hash) {
  const std::string& name = request.name;
  KR_CO_TRY(const std::string setting, policy::user_row(name));
  if (deps->gate->is_in_users_file(name))
    co_return fail(Code::kConflict,
                   "user {} is defined in access.htpasswd, which takes precedence; change the password there", name);
  access::Htpasswd alone;
  if (const auto good = alone.add(name, hash); !good)
    co_return fail(Code::kInvalidArgument, "{} {}", name, good.error().detail);
  const auto change = [&](std::optional<std::string>& stored) -> Result<> {
    if (stored && *stored != hash && !request.replace)
      return fail(Code::kConflict, "user {} exists; pass --replace to change their password", name);
    stored = hash;
    return {};
  };
  KR_CO_CHECK(co_await policy::edit_row(deps->metadata->settings(), setting, change));
  co_return co_await behind(deps);
}

/// A token or certificate does not suffice, because the password would outlast it.
net::Task<Saved> change_password(SharedRights deps, const RequestHead& head, std::string hash) {
  const std::string name = head.subject.name.substr(head.subject.name.find(':') + 1);
  if (head.subject.kind != http::Subject::Kind::kUser || access::credentials(head, "Basic").empty() ||
      !policy::user_row(name) || deps->gate->has_issuer(head.subject.name))
    co_return fail(Code::kInvalidArgument,
                   "only a user who has logged in with a password of this cluster can change it");
  co_return co_await put_user(std::move(deps), {.name = name, .replace = true}, std::move(hash));
}

/// Somebody who gets the name later does not get his rights.
net::Task<Saved> delete_user(SharedRights deps, api::ByName request) {
  const std::string& name = request.name;
  KR_CO_TRY(const std::string setting, policy::user_row(name));
  const metadata::Settings settings = deps->metadata->settings();
  KR_CO_TRY(const metadata::Setting user, co_await settings.get(setting));
  KR_CO_CHECK(policy::check_not_documented(policy::RowText::parse(user.text).source));
  if (!user.exists())
    co_return fail(Code::kNotFound,
                   "user {} not found; to remove a user defined in access.htpasswd, edit that file, and for "
                   "certificates use `kraken cert revoke`",
                   name);
  // First, so that the command can be repeated if it fails halfway.
  KR_CO_CHECK(co_await revoke_name(deps, "client/" + name));
  KR_CO_TRY(const auto documents, co_await policy::forget_subject(settings, "user:" + name));
  KR_CO_CHECK(co_await policy::erase_row(settings, setting));
  KR_CO_TRY(Saved answer, co_await behind(deps));
  if (!documents.empty())
    answer.warning = fmt::format("a later user of that name would get what these documents give user:{}: {}", name,
                                 fmt::join(documents, ", "));
  if (deps->gate->is_in_users_file(name))
    KR_CO_CHECK(check_nothing_remains({name + " can still log in through access.htpasswd; edit that file"}));
  co_return answer;
}

net::Task<Saved> change_group(bool enters, SharedRights deps, const RequestHead& head, Permissions::Member request) {
  KR_CO_TRY(const std::string setting, policy::member_row(request.name, request.who));
  const policy::Author author = access::author_of(deps->gate, head);
  const policy::Value member = config::GroupMember{request.name, request.who};
  KR_CO_CHECK(enters ? policy::check_new(member, author) : policy::kind_of(member).check_author(member, author));
  bool was_member = false;
  const auto change = [&](std::optional<std::string>& text) {
    was_member = std::exchange(text, enters ? std::optional(std::string()) : std::nullopt).has_value();
    return Result<>();
  };
  KR_CO_CHECK(co_await policy::edit_row(deps->metadata->settings(), setting, change));
  KR_CO_TRY(Saved answer, co_await behind(deps));
  if (enters) answer.warning = policy::warning_about(request.who, *deps->policy->snapshot(), author);
  if (!enters && !was_member) {
    if (deps->gate->has_issuer_groups(request.who))
      co_return fail(
          Code::kConflict,
          "nothing was removed: the groups of {} come from its issuer; change them there, or run `kraken user disable`",
          request.who);
    answer.warning = fmt::format("{} was not in group:{}; nothing changed", request.who, request.name);
  }
  co_return answer;
}

// ---- rules

/// Compared with what stood there, so that of two changes of one rule at the same moment none is lost.
net::Task<void> change_rule(SharedRights deps, std::string name,
                            std::function<Result<>(std::vector<std::string>&)> change) {
  return policy::edit_row(deps->metadata->settings(), std::move(name),
                          [change](std::optional<std::string>& text) -> Result<> {
                            std::vector<std::string> may = policy::may_of(text.value_or(""));
                            KR_CHECK(change(may));
                            text = may.empty() ? std::nullopt : std::optional(policy::text_of(may));
                            return {};
                          });
}

void take_out(std::vector<std::string>& from, const std::vector<std::string>& what) {
  std::erase_if(from, [&](const std::string& one) { return std::ranges::contains(what, one); });
}

net::Task<Saved> grant(SharedRights deps, const RequestHead& head, Permissions::Rule request) {
  const config::AccessRule rule{{request.repositories}, {request.to}, policy::may_of(request.may)};
  KR_CO_TRY(const std::string name, policy::rule_row(rule));
  const policy::Author author = access::author_of(deps->gate, head);
  KR_CO_CHECK(policy::check_new(rule, author));
  KR_CO_CHECK(co_await deps->gate->store_first_rules(deps->metadata->settings()));
  const auto change = [&rule](std::vector<std::string>& may) -> Result<> {
    take_out(may, rule.may);
    may.append_range(rule.may);
    return {};
  };
  KR_CO_CHECK(co_await change_rule(deps, name, change));
  KR_CO_TRY(Saved answer, co_await behind(deps));
  answer.warning = policy::warning_about(rule.to.front(), *deps->policy->snapshot(), author);
  co_return answer;
}

/// A sentence about the subject's grants inside the pattern; empty if there are none.
std::string narrower_grants(const RightsDeps& deps, const RequestHead& head, const config::AccessRule& rule) {
  const std::string& revoked = rule.repositories.front();
  const auto pattern = RepositoryPattern::parse(revoked);
  auto grants = deps.gate->patterns_granted_to(access::escape_name(rule.to.front()));
  std::erase_if(grants, [&](const std::string& one) {
    return one == revoked || !pattern || !pattern->matches(std::string_view(one)) ||
           !may(head, http::Verb::kAdmin, one);
  });
  return grants.empty() ? "" : fmt::format("{} keeps its permissions on {}", rule.to.front(), fmt::join(grants, ", "));
}

net::Task<Saved> revoke(SharedRights deps, const RequestHead& head, Permissions::Rule request) {
  config::AccessRule rule{{request.repositories}, {request.to}, policy::may_of(request.may)};
  const bool is_all = rule.may.empty();
  if (is_all) rule.may = {"list"};  // any, to name it by
  KR_CO_TRY(const std::string name, policy::rule_row(rule));
  KR_CO_CHECK(http::check_admin(head, rule.repositories.front()));
  const std::string narrower = is_all ? narrower_grants(*deps, head, rule) : "";
  const auto change = [&](std::vector<std::string>& may) -> Result<> {
    if (may.empty())
      return fail(Code::kNotFound, "no rule found for {} on {}; {}", rule.to.front(), rule.repositories.front(),
                  narrower.empty() ? "`kraken grant` lists the rules; change those of access.rules in the configuration"
                                   : narrower);
    if (is_all) rule.may = may;
    take_out(may, rule.may);
    return {};
  };
  KR_CO_CHECK(co_await deps->gate->store_first_rules(deps->metadata->settings()));
  KR_CO_CHECK(co_await change_rule(deps, name, change));
  KR_CO_TRY(Saved answer, co_await behind(deps));
  answer.warning = narrower;
  Strings remains;
  // A name that matches the pattern and no narrower one.
  std::string example = rule.repositories.front();
  if (const auto stars = example.find("**"); stars != std::string::npos) example.replace(stars, 2, "*/*/*/*");
  for (const std::string& permission : rule.may) {
    const auto verb = access::verb_of(permission);
    const auto still =
        verb ? deps->gate->explain(access::escape_name(rule.to.front()), *verb, example) : access::Explanation{};
    if (still.is_allowed) remains.push_back(fmt::format("{} is still {}", permission, still.lines.back()));
  }
  KR_CO_CHECK(check_nothing_remains(remains));
  co_return answer;
}

// ---- to be seen

std::vector<api::Directory::User> users_of(const access::Gate& gate, const policy::Snapshot& snapshot,
                                           const std::map<std::string, api::Directory::Member>& members,
                                           bool with_files) {
  std::map<std::string, std::string> sources;
  if (with_files)
    for (const std::string& name : gate.users_of_file()) sources[name] = "access.htpasswd";
  for (const policy::EntryPtr& entry : snapshot.all<config::User>())
    if (std::string& source = sources[entry->as<config::User>().name]; source.empty() || entry->source.replaces_file)
      source = entry->source.str();
  std::vector<api::Directory::User> users;
  for (const auto& [name, source] : sources) {
    const auto member = members.find("user:" + name);
    users.push_back(
        {name, member == members.end() ? Strings() : member->second.groups, source, gate.is_disabled("user:" + name)});
  }
  return users;
}

net::Task<api::Directory> list_directory(SharedRights deps, const RequestHead& head) {
  KR_CO_TRY(const auto snapshot, co_await current_rights(deps));
  api::Directory all;
  const bool sees_all = may(head, http::Verb::kAdmin, "**");
  const auto add_rule = [&](const config::AccessRule& rule, const policy::Source& source) {
    if (may(head, http::Verb::kAdmin, rule.repositories.front()) || sees_all)
      all.rules.push_back({rule.to.front(), rule.repositories.front(), rule.may, source.str()});
  };
  if (!std::ranges::contains(*snapshot->rights(), std::string(metadata::kOnlyRules.prefix), &metadata::Setting::name))
    for (const config::AccessRule& rule : deps->gate->first_rules()) add_rule(rule, {});
  const bool with_files = head.query("files") == "true";
  for (const policy::EntryPtr& entry : snapshot->all<config::AccessRule>())
    if (with_files || !entry->source.is_file) add_rule(entry->as<config::AccessRule>(), entry->source);

  const bool wants_groups = head.query("groups") == "true";
  std::map<std::string, api::Directory::Member> members;
  for (const policy::EntryPtr& entry : snapshot->all<config::GroupMember>()) {
    const auto& [group, who] = entry->as<config::GroupMember>();
    if (!sees_all && !(wants_groups && may(head, http::Verb::kAdmin, group + "/**"))) continue;
    api::Directory::Member& member = members.try_emplace(who, who).first->second;
    member.groups.push_back("group:" + group);
    member.sources.push_back(entry->source.str());
  }
  for (const auto& [who, member] : members) all.groups.push_back(member);
  if (sees_all) all.users = users_of(*deps->gate, *snapshot, members, with_files);
  co_return all;
}

net::Task<api::Explanation> explain_permission(SharedRights deps, const RequestHead& head,
                                               Permissions::Question request) {
  const auto verb = access::verb_of(request.verb);
  if (!verb)
    co_return fail(Code::kInvalidArgument,
                   "unknown permission \"{:.20}\"; use list, pull, push, overwrite, delete, preheat or admin",
                   request.verb);
  KR_CO_CHECK(http::check_admin(head, request.repository));
  auto found = deps->gate->explain(request.as, *verb, request.repository);
  // The closest rule may be another team's.
  if (!found.is_allowed && !may(head, http::Verb::kAdmin, "**")) found.lines.resize(1);
  co_return api::Explanation{found.is_allowed, found.lines};
}

}  // namespace

void add_rights_routes(http::Router& router, RightsDeps deps) {
  const api::Binder serve(router, std::make_shared<const RightsDeps>(deps), [gate = deps.gate]() -> Result<> {
    if (gate != nullptr) return {};
    return fail(Code::kUnsupported, "authentication is disabled; set `access.enabled: true`, without `access.open`");
  });
  serve(api::kPermissions.list, list_directory);
  serve(api::kPermissions.node_state, [](const SharedRights& all) { return RightsState{all->gate->shared_state()}; });
  serve(api::kPermissions.explain, explain_permission);
  serve(api::kPermissions.grant, grant);
  serve(api::kPermissions.revoke, revoke);
  serve(api::kPermissions.revocations, list_revocations);
  serve(api::kPermissions.revoke_certificate, revoke_certificate);
  serve(api::kPermissions.put_user, put_user);
  serve(api::kPermissions.change_password, change_password);
  serve(api::kPermissions.remove_user, delete_user);
  serve(api::kPermissions.add_member, std::bind_front(change_group, true));
  serve(api::kPermissions.remove_member, std::bind_front(change_group, false));
}

}  // namespace kraken::admin
