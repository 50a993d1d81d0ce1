// kraken user: those who log in. kraken group: who belongs together.

#include <CLI/CLI.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/printable.h"
#include "src/core/base64.h"
#include "src/node/access/htpasswd.h"
#include "tools/access/rights.h"
#include "tools/command.h"
#include "tools/credentials.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

struct Words {
  std::string host;
  std::string name;
  std::vector<std::string> who;
  bool replace = false;
  bool unknown = false;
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

int make_line(const Words& words, Output /*output*/) {
  const auto password = read_new_password();
  const auto line = password ? access::line_of(words.name, *password) : password;
  if (!line) return report(line.error(), "user hash");
  fmt::print("{}\n", *line);
  return kExitOk;
}

/// The password stays here: nodes get its hash.
Result<api::Saved> put_user(const Words& words) {
  const AdminSession cluster(words.host);
  KR_CHECK(cluster.connect(api::kPermissions.put_user.ports));  // the list is also served on another port
  // Also with --replace: without a CA this is plain HTTP, which a node with TLS must refuse before it gets the hash.
  KR_TRY(const api::Directory directory, cluster.call(api::kPermissions.list()));
  if (!words.replace && std::ranges::count(directory.users, words.name, &api::Directory::User::name) > 0)
    return fail(Code::kConflict, "user {} exists; pass --replace to change their password", words.name);
  KR_TRY(const std::string password, read_new_password());
  KR_TRY(const std::string line, access::line_of(words.name, password));
  return cluster.call(api::kPermissions.put_user({words.name, words.replace}, line.substr(words.name.size() + 1)));
}

int add(const Words& words, Output /*output*/) {
  const auto saved = put_user(words);
  if (saved) return print_saved(*saved, words.name + " can log in with this password");
  const int code = report(saved.error(), "user add");
  return saved.error().code == Code::kConflict ? int{kExitChanged} : code;
}

Result<int> change_password(const AdminSession& cluster) {
  KR_CHECK(cluster.connect(api::kPermissions.change_password.ports));
  auto login = saved_login(cluster.node.host, cluster.node.port);
  if (!login) return fail(Code::kDenied, "log in with your current password first: `kraken login NAME`");
  const std::string user = login->basic().first;
  KR_TRY(const std::string password, read_new_password());
  KR_TRY(const std::string line, access::line_of(user, password));
  api::Call<api::Saved> call = api::kPermissions.change_password();
  call.body = line.substr(user.size() + 1);
  KR_TRY(const api::Saved saved, cluster.call(std::move(call)));
  login->authorization = "Basic " + base64(user + ":" + password);
  KR_TRY(const UniqueFd lock, lock_login());
  KR_CHECK(save_login(*login, false));
  cluster.print_message("user.password", saved, "The password of " + user + " is changed\n");
  return partial_unless_empty(saved.behind, "the change is saved, but not yet applied on");
}

Result<int> list_groups(const AdminSession& cluster) {
  auto call = api::kPermissions.list();
  call.set("groups", "true");
  KR_TRY(const api::Directory directory, cluster.call(std::move(call)));
  std::map<std::string, std::vector<std::string>> members;
  for (const auto& [who, groups] : directory.groups)
    for (const std::string& group : groups) members[group.substr(group.find(':') + 1)].push_back(who);
  std::vector<std::vector<std::string>> rows{{"GROUP", "MEMBERS"}};
  for (const auto& [group, all] : members) rows.push_back({group, fmt::to_string(fmt::join(all, " "))});
  cluster.print("groups", {{"groups", members}}, format_table(rows));
  return kExitOk;
}

int remove(const Words& words, Output /*output*/) {
  return change_rights(words.host, api::kPermissions.remove_user({words.name}),
                       words.name + " was deleted, along with their group memberships and permissions");
}

int list(const Words& words, Output output) {
  const auto answer = AdminSession(words.host).call(api::kPermissions.list());
  if (!answer) return report(answer.error(), "user list");
  if (output == Output::kJson) {
    fmt::print("{}\n", json_list(message_text(*answer), "users"));
    return kExitOk;
  }
  std::vector<std::vector<std::string>> rows{{"USER", "GROUPS"}};
  for (const auto& user : answer->users) rows.push_back({user.name, fmt::to_string(fmt::join(user.groups, " "))});
  fmt::print("{}", format_table(rows));
  return kExitOk;
}

Result<int> set_disabled(const std::shared_ptr<Words>& words, bool disables, const AdminSession& cluster) {
  if (words->name.empty() && disables) {
    KR_TRY(const auto list, cluster.call(api::kTeams.disabled()));
    cluster.print_message(
        "disabled", list,
        list.names.empty() ? "No subject is disabled.\n" : fmt::format("{}\n", fmt::join(list.names, "\n")));
    return kExitOk;
  }
  const auto& route = disables ? api::kTeams.disable : api::kTeams.enable;
  KR_TRY(const auto applied, cluster.call(route({words->name, words->unknown})));
  if (applied.subjects.empty() && !applied.warning.empty() && !words->unknown)  // a node of 0.6.0 only warns
    return fail(Code::kNotFound, "{}; pass --unknown if the name is right", printable(applied.warning));
  std::string text;
  for (const std::string& subject : applied.subjects.empty() ? teams::Names{words->name} : applied.subjects)
    text += printable(subject) + (disables ? " is disabled\n" : " is enabled\n");
  return print_applied(cluster, "user", applied, text);
}

int change_group(const Words& words, const auto& route, std::string_view verb) {
  for (const std::string& who : words.who) {
    const int code =
        change_rights(words.host, route({words.name, who}), fmt::format("{} {} group:{}", who, verb, words.name));
    if (code != kExitOk) return code;
  }
  return kExitOk;
}

int enter(const Words& words, Output /*output*/) { return change_group(words, api::kPermissions.add_member, "is in"); }
int leave(const Words& words, Output /*output*/) {
  return change_group(words, api::kPermissions.remove_member, "is no longer in");
}

using Run = int (*)(const Words&, Output);

CLI::App* add_verb(CLI::App& above, Invocation& invocation, const std::string& verb, const std::string& help,
                   const std::shared_ptr<Words>& words, Run run) {
  CLI::App* command = add_command(above, verb, help);
  command->callback([&invocation, words, run] {
    invocation.run = [&invocation, words, run] { return run(*words, invocation.output); };
  });
  return command;
}

}  // namespace

void add_user(CLI::App& app, Invocation& invocation) {
  CLI::App* user = add_command(app, "user", "Manage users", kAccessGroup);
  user->require_subcommand(1);
  auto words = std::make_shared<Words>();
  CLI::App* added = add_verb(*user, invocation, "add",
                             "Create a user, with a password of at least 8 characters from standard input", words, add);
  added->add_flag("--replace", words->replace, "Change the password if the user exists; they keep their permissions");
  added->footer("Example:\n  kraken user add alice");
  CLI::App* removed = add_verb(*user, invocation, "remove",
                               "Delete a user and revoke their permissions and certificates", words, remove);
  for (CLI::App* command : {added, removed}) {
    command->add_option("name", words->name, "User name")->required();
    add_host_option(*command, words->host);
  }
  CLI::App* listed = add_verb(*user, invocation, "list", "List the users created with `kraken user add`", words, list);
  add_host_option(*listed, words->host);
  add_output_option(*listed, invocation);
  add_admin_command(*user, invocation, "password", "Change your own password to the one read from standard input",
                    change_password)
      ->footer("Example:\n  kraken user password");
  for (const bool disables : {true, false}) {
    const std::string verb = disables ? "disable" : "enable";
    const char* const help = disables ? "Reject a subject's credentials at once, or list the disabled ones"
                                      : "Accept a disabled subject again";
    CLI::App* command =
        add_admin_command(*user, invocation, verb, help, std::bind_front(set_disabled, words, disables));
    command
        ->add_option("subject", words->name,
                     "A user's name, also at an issuer; or user:NAME, user:ISSUER/NAME, robot:NAME or agent:LABEL")
        ->required(!disables);
    command->add_flag("--unknown", words->unknown, "Accept a name that the cluster does not know, for every issuer");
    command->footer("Example:\n  kraken user " + verb + " carol@example.com");
  }
  CLI::App* hash = add_verb(*user, invocation, "hash",
                            "Print an access.htpasswd line for a password read from standard input", words, make_line);
  hash->add_option("name", words->name, "User name")->required();
  hash->footer("Example:\n  kraken user hash alice >> /etc/kraken/users");
}

void add_group(CLI::App& app, Invocation& invocation) {
  CLI::App* group = add_command(app, "group", "Manage groups of users, robots and agents", kAccessGroup);
  group->require_subcommand(1);
  auto words = std::make_shared<Words>();
  add_admin_command(*group, invocation, "list", "List the groups that you administer, with their members", list_groups)
      ->footer("Example:\n  kraken group list");
  for (CLI::App* command : {add_verb(*group, invocation, "add", "Add members to a group", words, enter),
                            add_verb(*group, invocation, "remove", "Remove members from a group", words, leave)}) {
    command->add_option("name", words->name, "Group name, such as team-a; rules refer to it as group:team-a")
        ->required();
    command->add_option("who", words->who, "Members: user:NAME, robot:NAME or agent:LABEL")->required();
    add_host_option(*command, words->host);
    command->footer(fmt::format("Example:\n  kraken group {} team-a user:alice user:bob", command->get_name()));
  }
}

}  // namespace kraken::tools
