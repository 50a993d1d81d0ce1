#include "config/remotes.h"

#include <algorithm>

#include "config/address.h"
#include "config/as.h"
#include "config/expression.h"
#include "config/plaintext.h"
#include "src/base/assert.h"

namespace kraken::config {
namespace {

constexpr std::size_t kNameMax = 200;

Result<> check_remote(Remote& remote, const std::vector<Remote>&) {
  if (remote.name.empty() || remote.name.size() > kNameMax)
    return fail(Code::kInvalidArgument, "needs a name of at most {} characters", kNameMax);
  if (remote.server.address.empty()) return fail(Code::kInvalidArgument, "has no `address`; set it to host:port");
  if (const auto valid = check_web_address(remote.server.address); !valid)
    return fail(Code::kInvalidArgument, "has an invalid address; {}", valid.error().detail);
  if (remote.match.empty())
    return fail(Code::kInvalidArgument, "has no `match`; use [.*] to replicate all repositories");
  if (remote.type == "stock" && remote.deletes)
    return fail(Code::kInvalidArgument, "cannot have `deletes`: Uber Kraken does not support deleting tags");
  if (const auto wrong = check_security(remote.server); !wrong.empty())
    return fail(Code::kInvalidArgument, "{}", wrong.front());
  return check_plaintext(remote);
}

constexpr EntryType<Remote> kRemoteEntry{
    .name = "remote", .declare = fields, .check = check_remote, .strictness = Strictness::kSkipsEmptyMaps};

/// Uber Kraken names a remote by its address, and gives it only a list of expressions.
void read_stock_remote(Remote& remote, const Tree& tree, const ErrorScope& scope) {
  remote.type = "stock";
  remote.server.address = remote.name;
  remote.server.plain = true;
  const ErrorScope inner = scope.below("match");
  inner.accept(tree, as::list(remote.match, check_syntax).read(tree, inner));
  scope.accept(tree, check_remote(remote, {}));
}

}  // namespace

Fields fields(Remote& remote) {
  const Fields of_registry = fields(remote.server);
  const auto as_in_registry = [&of_registry](std::string_view key) {
    const auto field = std::ranges::find(of_registry, key, &Field::key);
    KR_ASSERT(field != of_registry.end());
    return *field;
  };
  Field password = as_in_registry("security.basic.password");
  const bool shows_password = !remote.server.username.empty() && remote.server.password_file.empty();
  password.binding = as::printed_if(shows_password, as::printed_as("***", password.binding));
  Field plain = as_in_registry("security.tls.client.disabled");
  plain.binding.is_printed = true;
  return {
      {"address", as::text(remote.server.address),
       "A node, load balancer or registry, as `[http://]HOST[:PORT][/PREFIX]`."},
      {"type", as::choice(remote.type, {"kraken", "registry", "stock"}),
       "This product, another registry, or Uber Kraken."},
      {"match", as::list(remote.match, check_search_expression), "Regular expressions on `repository:tag`."},
      {"deletes", as::printed_if(true, as::flag(remote.deletes)), "Also replicate deletes."},
      plaintext_field(remote.plaintext),
      as_in_registry("security.basic.username"),
      password,
      as_in_registry("security.basic.identitytoken"),
      as_in_registry("security.realms"),
      allow_redirect_field(remote.allow_redirect),
      as_in_registry("security.basic.password_file"),
      as_in_registry("security.credsStore"),
      as_in_registry("security.tls.ca"),
      as_in_registry("security.tls.name"),
      as_in_registry("security.tls.client.cert.path"),
      as_in_registry("security.tls.client.key.path"),
      as_in_registry("security.tls.client.passphrase.path"),
      plain,
  };
}

Binding binding_of(std::vector<Remote>& remotes) {
  as::NamedTrees printed;
  for (const Remote& remote : remotes) printed.emplace_back(remote.name, kRemoteEntry.print(remote));
  const auto read = [&remotes](const std::string& name, const Tree& tree, const ErrorScope& outer) -> Result<> {
    Remote& remote = remotes.emplace_back();
    remote.name = name;
    const ErrorScope scope = outer.entry("the remote " + name);
    if (tree.kind == Tree::Kind::kList) {
      read_stock_remote(remote, tree, scope);
    } else if (tree.kind != Tree::Kind::kMap) {
      scope.add(tree, "must be a map or a list of regular expressions");
    } else {
      kRemoteEntry.read(remote, {}, tree, scope);
    }
    return {};
  };
  Shape shape = kRemoteEntry.shape();
  shape.item = std::make_shared<const Shape>(Shape{.kind = Kind::kText});
  return as::map(shape, std::move(printed), "keyed by name", read);
}

}  // namespace kraken::config
