// kraken user: those who log in. kraken group: who belongs together.

#include <algorithm>

#include "src/base/json_fields.h"
#include "src/base/printable.h"
#include "src/core/base64.h"
#include "src/registry/auth/htpasswd.h"
#include "tools/access/rights.h"
#include "tools/command.h"
#include "tools/credentials.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

struct UserName {
  std::string name;

  void declare(Options& options) { options.add("name", name, arg::kText, "User name").required(); }
};

struct UserArguments : UserName {
  std::string host;

  void declare(Options& options) {
    UserName::declare(options);
    options.host(host);
  }
};

struct AddUserArguments : UserArguments {
  bool replace = false;

  void declare(Options& options) {
    options.add("--replace", replace, "Change the password if the user exists; they keep their permissions");
    UserArguments::declare(options);
  }
};

struct ListUsersArguments {
  std::string host;

  void declare(Options& options) {
    options.host(host);
    options.output();
  }
};

struct SubjectArguments {
  std::string subject;
  bool unknown = false;

  Option declare(Options& options) {
    const Option positional =
        options.add("subject", subject, arg::kText,
                    "A user's name, also at an issuer; or user:NAME, user:ISSUER/NAME, robot:NAME or agent:LABEL");
    options.add("--unknown", unknown, "Accept a name that the cluster does not know, for every issuer");
    return positional;
  }
};

struct EnableArguments : SubjectArguments {
  void declare(Options& options) { SubjectArguments::declare(options).required(); }
};

struct MemberArguments {
  std::string name, host;
  std::vector<std::string> who;

  void declare(Options& options) {
    options.add("name", name, arg::kText, "Group name, such as team-a; rules refer to it as group:team-a").required();
    options.add("who", who, arg::kText, "Members: user:NAME, robot:NAME or agent:LABEL").required();
    options.host(host);
  }
};

/// Nodes get only the hash, so they cannot check this.
Result<std::string> read_new_password() {
  constexpr int kCharactersMin = 8;
  KR_TRY(std::string password, read_password());
  const auto starts_character = [](unsigned char byte) { return (byte & 0xC0U) != 0x80U; };  // in UTF-8
  if (std::ranges::count_if(password, starts_character) < kCharactersMin)
    return fail(Code::kInvalidArgument, "the password is too short; use at least {} characters", kCharactersMin);
  return password;
}

Outcome hash_password(const UserName& arguments) {
  const auto password = read_new_password();
  const auto line = password ? access::line_of(arguments.name, *password) : password;
  if (!line) return failure(line.error(), "user hash");
  return Value{*line + "\n"};
}

/// The password stays here: nodes get its hash.
Result<api::Saved> put_user(const AddUserArguments& arguments) {
  const AdminSession cluster(arguments.host);
  KR_CHECK(cluster.connect(api::kPermissions.put_user.ports));  // the list is also served on another port
  // Also with --replace: without a CA this is plain HTTP, which a node with TLS must refuse before it gets the hash.
  KR_TRY(const api::Directory directory, cluster.call(api::kPermissions.list()));
  if (!arguments.replace && std::ranges::contains(directory.users, arguments.name, &api::Directory::User::name))
    return fail(Code::kConflict, "user {} exists; pass --replace to change their password", arguments.name);
  KR_TRY(const std::string password, read_new_password());
  KR_TRY(const std::string line, access::line_of(arguments.name, password));
  return cluster.call(
      api::kPermissions.put_user({arguments.name, arguments.replace}, line.substr(arguments.name.size() + 1)));
}

Outcome add_user(const AddUserArguments& arguments) {
  const auto saved = put_user(arguments);
  if (saved) return saved_rights(*saved, arguments.name + " can log in with this password");
  const Error& error = saved.error();
  return failure(error, "user add").exits_with(error.code == Code::kConflict ? kExitChanged : exit_code_of(error));
}

Outcome change_password(const AdminSession& cluster) {
  KR_CHECK(cluster.connect(api::kPermissions.change_password.ports));
  auto login = saved_login(cluster.node.host, cluster.node.port);
  if (!login) return fail(Code::kDenied, "log in with your current password first: `kraken login NAME`");
  const std::string user = login->basic().first;
  KR_TRY(const std::string password, read_new_password());
  KR_TRY(const std::string line, access::line_of(user, password));
  KR_TRY(const api::Saved saved, cluster.call(api::kPermissions.change_password({}, line.substr(user.size() + 1))));
  login->authorization = "Basic " + base64(user + ":" + password);
  KR_TRY(const UniqueFd lock, lock_login());
  KR_CHECK(save_login(*login, false));
  return Outcome(cluster.document("user.password", saved, "The password of " + user + " is changed\n"))
      .except_on(saved.behind, kNotAppliedOn);
}

struct GroupMembers {
  std::map<std::string, std::vector<std::string>> groups{};
  void fields(this auto& s, auto each) { KR_REQUIRED(groups) }
};

Outcome list_groups(const AdminSession& cluster) {
  auto call = api::kPermissions.list();
  call.set("groups", "true");
  KR_TRY(const api::Directory directory, cluster.call(std::move(call)));
  std::map<std::string, std::vector<std::string>> members;
  std::map<std::pair<std::string, std::string>, std::vector<std::string>> by_source;
  for (const auto& [who, groups, sources] : directory.groups)
    for (std::size_t i = 0; i < groups.size(); ++i) {
      const std::string group = groups[i].substr(groups[i].find(':') + 1);
      members[group].push_back(who);
      by_source[{group, i < sources.size() ? sources[i] : ""}].push_back(who);
    }
  Rows rows{{"GROUP", "MEMBERS", "SOURCE"}};
  for (const auto& [key, all] : by_source) rows.push_back({key.first, fmt::to_string(fmt::join(all, " ")), key.second});
  return cluster.document("groups", GroupMembers{members}, format_table(rows));
}

Outcome remove_user(const UserArguments& arguments) {
  return change_rights(arguments.host, api::kPermissions.remove_user({arguments.name}),
                       arguments.name + " was deleted, along with their group memberships and permissions");
}

Outcome list_users(const ListUsersArguments& arguments) {
  auto call = api::kPermissions.list();
  call.set("files", "true");
  const auto answer = AdminSession(arguments.host).call(std::move(call));
  if (!answer) return failure(answer.error(), "user list");
  Rows rows{{"USER", "GROUPS", "SOURCE"}};
  for (const auto& user : answer->users)
    rows.push_back({user.name + (user.disabled ? " (disabled)" : ""),
                    or_dash(fmt::to_string(fmt::join(user.groups, " "))), user.source});
  return value_of(answer->users, format_table(rows));
}

Outcome change_subject(const SubjectArguments& arguments, const auto& route, std::string_view state,
                       const AdminSession& cluster) {
  KR_TRY(const teams::Applied applied, cluster.call(route({arguments.subject, arguments.unknown})));
  std::string text;
  for (const std::string& subject : applied.subjects.empty() ? teams::Names{arguments.subject} : applied.subjects)
    append_to(text, "{} is {}\n", printable(subject), state);
  return applied_change(cluster, "user", applied, text);
}

Outcome disable_subject(const SubjectArguments& arguments, const AdminSession& cluster) {
  if (!arguments.subject.empty()) return change_subject(arguments, api::kTeams.disable, "disabled", cluster);
  KR_TRY(const auto list, cluster.call(api::kTeams.disabled()));
  return cluster.document(
      "disabled", list,
      list.names.empty() ? "No subject is disabled.\n" : fmt::format("{}\n", fmt::join(list.names, "\n")));
}

Outcome enable_subject(const SubjectArguments& arguments, const AdminSession& cluster) {
  return change_subject(arguments, api::kTeams.enable, "enabled", cluster);
}

Outcome change_group(const MemberArguments& arguments, const auto& route, std::string_view verb, Printer& out) {
  for (const std::string& who : arguments.who) {
    const std::string done = fmt::format("{} {} group:{}", who, verb, arguments.name);
    const ExitCode code = out.conclude(change_rights(arguments.host, route({arguments.name, who}), done));
    if (code != kExitOk) return code;
  }
  return kExitOk;
}

Outcome add_members(const MemberArguments& arguments, Printer& out) {
  return change_group(arguments, api::kPermissions.add_member, "is in", out);
}

Outcome remove_members(const MemberArguments& arguments, Printer& out) {
  return change_group(arguments, api::kPermissions.remove_member, "is no longer in", out);
}

}  // namespace

Commands user_commands() {
  return {
      command_group("user", "Manage users"),
      command<add_user, AddUserArguments>("user add",
                                          "Create a user, with a password of at least 8 characters from standard input",
                                          "Example:\n  kraken user add alice"),
      command<remove_user, UserArguments>("user remove", "Delete a user and revoke their permissions and certificates"),
      command<list_users, ListUsersArguments>("user list", "List the users that have a password"),
      command<change_password>("user password", "Change your own password to the one read from standard input",
                               "Example:\n  kraken user password"),
      command<disable_subject, SubjectArguments>("user disable",
                                                 "Reject a subject's credentials at once, or list the disabled ones",
                                                 "Example:\n  kraken user disable carol@example.com"),
      command<enable_subject, EnableArguments>("user enable", "Accept a disabled subject again",
                                               "Example:\n  kraken user enable carol@example.com"),
      command<hash_password, UserName>("user hash",
                                       "Print an access.htpasswd line for a password read from standard input",
                                       "Example:\n  kraken user hash alice >> /etc/kraken/users"),
      command_group("group", "Manage groups of users, robots and agents"),
      command<list_groups>("group list", "List the groups that you administer, with their members",
                           "Example:\n  kraken group list"),
      command<add_members, MemberArguments>("group add", "Add members to a group",
                                            "Example:\n  kraken group add team-a user:alice user:bob"),
      command<remove_members, MemberArguments>("group remove", "Remove members from a group",
                                               "Example:\n  kraken group remove team-a user:alice user:bob")};
}

}  // namespace kraken::tools
