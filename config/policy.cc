#include "config/policy.h"

#include <algorithm>

#include "config/as.h"
#include "config/expression.h"
#include "config/registry_name.h"
#include "config/scalars.h"
#include "config/text.h"
#include "config/values.h"
#include "src/base/text.h"
#include "src/core/names.h"

namespace kraken::config {
namespace {

constexpr std::size_t kPolicyDocumentsMax = 1000;
constexpr std::size_t kDocumentNameMax = 128;
constexpr std::size_t kDocumentErrorsMax = 20;

Result<> check_token_secret(const std::string& secret) {
  if (secret == kHiddenSecret) return {};
  if (std::ranges::any_of(secret, [](unsigned char c) { return c <= ' ' || c >= 0x7F; }))
    return fail(Code::kInvalidArgument, "it has a space, a line break or a character that is not ASCII");
  if (secret.size() >= kTokenSecretMin && secret.size() <= kTokenSecretMax) return {};
  return fail(Code::kInvalidArgument, "it must have {} to {} characters; `openssl rand -hex 32` makes one",
              kTokenSecretMin, kTokenSecretMax);
}

Fields user_fields(User& user) {
  // `kraken user hash` prints a line of an htpasswd file.
  const auto drop_name = [&user](const Tree&) -> Result<> {
    if (user.password_hash.starts_with(user.name + ":")) user.password_hash.erase(0, user.name.size() + 1);
    if (user.password_hash.contains(":$2")) return fail(Code::kInvalidArgument, "it is the line of another user");
    return {};
  };
  return {{"password_hash",
           as::required(as::then(as::secret(user.password_hash), drop_name), "`kraken user hash NAME` prints it"),
           "The password's bcrypt hash, or the line that `kraken user hash` prints."}};
}

Fields token_fields(Token& token) {
  const auto check_secret = [&token](const Tree&) { return check_token_secret(token.secret); };
  return {
      {"may",
       as::required(as::choices(token.may, "permission", {"list", "pull", "push", "overwrite", "delete", "preheat"}),
                    "name a permission, such as push"),
       "Its permissions."},
      {"on", as::required(as::list(token.on, check_repository_pattern), "name a pattern, such as team-a/**"),
       "Repository patterns."},
      {"ttl", as::duration(token.ttl, std::chrono::seconds(1), std::chrono::days(3650)),
       "Lifetime. It restarts when the secret changes."},
      {"secret", as::then(as::secret(token.secret), check_secret),
       "32 to 256 printable characters. Without it, `kraken token rotate` generates one."},
  };
}

/// Binds a map from names to sections. The type's subject and the name begin its errors.
template <class T>
Binding named_entries(std::vector<T>& member, const EntryType<T>& type) {
  as::NamedTrees printed;
  for (const T& entry : member) printed.emplace_back(entry.name, type.print(entry));
  const auto read = [&member, type](const std::string& name, const Tree& tree, const ErrorScope& scope) -> Result<> {
    T entry{.name = name};
    if (type.read(entry, member, tree, scope.entry(fmt::format("{} {}", type.subject, name))))
      member.push_back(std::move(entry));
    return {};
  };
  return as::map(type.shape(), std::move(printed), "keyed by name", read);
}

Binding groups_binding(std::vector<GroupMember>& members) {
  as::NamedTrees printed;
  for (const GroupMember& member : members) {
    if (printed.empty() || printed.back().first != member.group) printed.emplace_back(member.group, Tree::texts({}));
    printed.back().second.list.push_back(Tree::text(member.who));
  }
  const auto read = [&members](const std::string& group, const Tree& tree, const ErrorScope& scope) -> Result<> {
    std::vector<std::string> subjects;
    KR_CHECK(as::list(subjects).read(tree, scope));
    for (std::string& who : subjects) members.push_back({group, std::move(who)});
    return {};
  };
  std::vector<std::string> none;
  return as::map(as::list(none).shape, std::move(printed), "of names to members", read);
}

Binding quotas_binding(std::vector<Quota>& quotas) {
  as::NamedTrees printed;
  for (Quota quota : quotas) printed.emplace_back(quota.repositories, as::bytes(quota.bytes).printed);
  const auto read = [&quotas](const std::string& pattern, const Tree& tree, const ErrorScope& scope) -> Result<> {
    KR_CHECK(check_repository_pattern(pattern));
    return as::bytes(quotas.emplace_back(pattern).bytes).read(tree, scope);
  };
  return as::map({.kind = Kind::kBytes}, std::move(printed), "of patterns to sizes", read);
}

Binding webhook_hosts_binding(std::vector<WebhookHost>& hosts) {
  std::vector<Tree> printed;
  printed.reserve(hosts.size());
  for (const WebhookHost& host : hosts) printed.push_back(Tree::text(host.address));
  const auto read = [&hosts](const Tree& tree, const ErrorScope&) -> Result<> {
    KR_CHECK(check_registry_name(tree.scalar));
    hosts.push_back({lower_case(tree.scalar)});
    return {};
  };
  return as::items({.kind = Kind::kText}, std::move(printed), read);
}

bool is_same_tree(const Tree& one, const Tree& other) {
  const auto is_same_pair = [](const auto& a, const auto& b) {
    return a.first == b.first && is_same_tree(a.second, b.second);
  };
  return one.scalar == other.scalar && std::ranges::equal(one.list, other.list, is_same_tree) &&
         std::ranges::equal(one.map, other.map, is_same_pair);
}

/// Removes from each entry of the section what an empty T prints too.
template <class T>
void drop_defaults(Tree* section) {
  if (section == nullptr) return;
  T empty;
  const Tree defaults = print_fields(fields(empty));
  const auto drop = [&defaults](Tree& entry) {
    std::erase_if(entry.map, [&defaults](const auto& setting) {
      const Tree* const usual = defaults.find(setting.first);
      return usual != nullptr && is_same_tree(*usual, setting.second);
    });
  };
  std::ranges::for_each(section->list, drop);
  for (auto& [name, entry] : section->map) drop(entry);
}

/// Nodes compare what their own files print, so only a document writes whole days as such.
void use_days(Tree* tree) {
  if (tree == nullptr) return;
  for (Tree& item : tree->list) use_days(&item);
  for (auto& [key, value] : tree->map) {
    const auto period = parse_duration(value.scalar);
    if (period && (key == "ttl" || key.ends_with("_within"))) value.scalar = format_period(*period);
    use_days(&value);
  }
}

/// Without its colon and space, a key includes its value, which may be a secret.
void find_joined_keys(const Tree& tree, std::vector<std::string>& errors) {
  for (const Tree& item : tree.list) find_joined_keys(item, errors);
  for (const auto& [key, value] : tree.map) {
    const std::size_t end = key.find_first_of(" =");
    if (end != std::string::npos && value.kind == Tree::Kind::kNull)
      errors.push_back(fmt::format("{}: put a colon and a space after `{}`", tree.where(), key.substr(0, end)));
    find_joined_keys(value, errors);
  }
}

Result<> read_keys(const Fields& declared, const Tree& tree, std::vector<std::string> errors) {
  const ErrorScope scope{.errors = &errors, .subject = "the document"};
  // The readers' errors may quote a value, which the earlier errors say may be a secret.
  if (errors.empty() && read_fields(declared, tree, scope, Strictness::kStrict)) return {};
  errors.resize(std::min(errors.size(), kDocumentErrorsMax));
  return fail(Code::kInvalidArgument, "{}", fmt::join(errors, "\n"));
}

}  // namespace

Fields fields(Policy& policy) {
  constexpr EntryType<User> kUserEntry{.name = "user", .subject = "the user", .declare = user_fields};
  constexpr EntryType<Token> kTokenEntry{.name = "token", .subject = "the token", .declare = token_fields};
  Fields declared{
      {"users", named_entries(policy.users, kUserEntry), "Users with a password, by name."},
      {"groups", groups_binding(policy.groups),
       "The members of each group: `user:NAME`, `robot:NAME` or `agent:LABEL`."},
      {"rules", binding_of(policy.rules), "Permissions, as in `access.rules`."},
      {"tokens", named_entries(policy.tokens, kTokenEntry), "Robot tokens, by name."},
      {"quotas", quotas_binding(policy.quotas), "The bytes that each repository pattern may store."},
      {"protect", binding_of(policy.protect), "Protected tags."},
      {"retention", binding_of(policy.retention), "Retention rules. The most specific pattern decides."},
      {"webhook_hosts", webhook_hosts_binding(policy.webhook_hosts),
       "Where the webhooks of team administrators may point, as `HOST[:PORT]`. Without a port, 80 and 443."},
      {"webhooks", binding_of(policy.webhooks, Range::kOpen), "Webhooks, as in `notifications.endpoints`."},
      {"mirrors", binding_of(policy.mirrors), "Upstream registries, as in `registry.mirrors`."},
      {"remotes", binding_of(policy.remotes), "Replication targets, by name."},
  };
  for (Field& field : declared) field.binding = as::nullable(std::move(field.binding));
  return declared;
}

Fields fields(Document& document) {
  Fields declared = fields(document.policy);
  declared.insert(declared.begin(),
                  {"name", as::required(as::text(document.name, check_document_name), "begin with `name: team-a`"),
                   "Identifies the document. A team's document is named like its prefix: `team-a` or `team-a/ci`."});
  return declared;
}

Policy policy_of(const NodeConfig& config) {
  Policy policy{.rules = config.access.rules,
                .protect = config.protect,
                .retention = config.retention,
                .webhooks = config.notifications.endpoints,
                .mirrors = config.registry.mirrors,
                .remotes = config.remotes};
  std::ranges::copy(config.build_index.remotes, std::back_inserter(policy.remotes));
  return policy;
}

Result<> check_document_name(const std::string& name) {
  if (name.size() <= kDocumentNameMax && Repository::parse(name)) return {};
  return fail(Code::kInvalidArgument,
              "a document is named like a repository, with up to {} lower-case letters, digits, '-', '_', '.' or '/'",
              kDocumentNameMax);
}

Result<std::vector<Tree>> parse_documents(const std::string& text, const std::string& name,
                                          const Environment& environment) {
  const std::string plain = plain_text(text);
  std::vector<std::pair<std::size_t, std::string>> parts(1);  // each with the number of lines before it
  std::size_t lines = 0;
  for (const std::string_view line : split(plain, '\n')) {
    if (line == "---" || line.starts_with("--- ")) parts.emplace_back(lines, "");
    parts.back().second.append(line).push_back('\n');
    ++lines;
  }
  if (parts.size() > kPolicyDocumentsMax + 1)
    return fail(Code::kInvalidArgument, "{} has more than {} documents", name, kPolicyDocumentsMax);
  std::vector<Tree> trees;
  for (const auto& [before, part] : parts) {
    KR_TRY(Tree tree, parse_tree(std::string(before, '\n') + part, name, environment));
    std::erase_if(tree.map, [](const auto& key) { return key.first.starts_with("x-"); });
    if (tree.kind != Tree::Kind::kNull) trees.push_back(std::move(tree));
  }
  return trees;
}

Result<Document> read_document(const Tree& tree) {
  std::vector<std::string> errors;
  find_joined_keys(tree, errors);
  if (errors.empty())
    for (const auto& [key, value] : tree.map) std::ranges::move(scalar_errors(key, value), std::back_inserter(errors));
  Document document;
  KR_CHECK(read_keys(fields(document), tree, std::move(errors)));
  if (document.name.empty())
    return fail(Code::kInvalidArgument, "{}: the document has no `name`; begin it with `name: team-a`", tree.where());
  return document;
}

Result<Policy> parse_policy(const std::string& text) {
  KR_TRY(const Tree tree, parse_tree(text, "entry", [](const std::string&) { return std::nullopt; }));
  Policy policy;
  KR_CHECK(read_keys(fields(policy), tree, {}));
  return policy;
}

Tree print(Policy policy) {
  for (NotifiedEndpoint& webhook : policy.webhooks) webhook.url = without_secrets(webhook.url);
  Tree tree = print_fields(fields(policy));
  drop_defaults<NotifiedEndpoint>(tree.find_mutable("webhooks"));
  drop_defaults<Mirror>(tree.find_mutable("mirrors"));
  drop_defaults<Remote>(tree.find_mutable("remotes"));
  use_days(tree.find_mutable("tokens"));
  use_days(tree.find_mutable("retention"));
  return tree;
}

Tree print(Document document) {
  Tree tree = print(std::move(document.policy));
  tree.map.emplace(tree.map.begin(), "name", Tree::text(std::move(document.name)));
  return tree;
}

}  // namespace kraken::config
