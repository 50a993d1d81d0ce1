#include "config/remotes.h"

#include <algorithm>
#include <array>

#include "config/address.h"
#include "config/expression.h"
#include "config/host_list.h"
#include "config/plaintext.h"
#include "config/tree.h"
#include "config/values.h"

namespace kraken::config {
namespace {

struct TextKey {
  const char* path;
  std::string RegistryBackend::* value;
};
constexpr std::array<TextKey, 7> kTextKeys{{{"security.basic.password_file", &RegistryBackend::password_file},
                                            {"security.credsStore", &RegistryBackend::credential_helper},
                                            {"security.tls.ca", &RegistryBackend::ca},
                                            {"security.tls.name", &RegistryBackend::tls_name},
                                            {"security.tls.client.cert.path", &RegistryBackend::certificate},
                                            {"security.tls.client.key.path", &RegistryBackend::key},
                                            {"security.tls.client.passphrase.path", &RegistryBackend::passphrase}}};
constexpr std::array<std::string_view, 3> kTypes{"kraken", "registry", "stock"};
constexpr std::size_t kNameMax = 200;

/// Reads one entry, and adds its errors to `errors`.
class Reader {
 public:
  Reader(std::string name, const Tree& entry, std::vector<std::string>& errors) : entry_(entry), errors_(errors) {
    out_.name = std::move(name);
  }

  Remote read() {
    if (entry_.kind == Tree::Kind::kList) {
      out_.type = "stock";
      out_.server.address = out_.name;
      out_.server.plain = true;
      read_match(entry_, check_syntax);
    } else if (entry_.kind == Tree::Kind::kMap) {
      read_keys("", entry_);
    } else {
      wrong(entry_, "must be a map or a list of regular expressions");
    }
    if (out_.name.empty() || out_.name.size() > kNameMax) wrong(entry_, "needs a name of at most 200 characters");
    if (out_.server.address.empty()) wrong(entry_, "has no `address`; set it to host:port");
    if (const auto valid = check_web_address(out_.server.address); !valid && !out_.server.address.empty())
      wrong(entry_, "has an invalid address; " + valid.error().detail);
    if (out_.match.empty()) wrong(entry_, "has no `match`; use [.*] to replicate all repositories");
    if (std::ranges::find(kTypes, out_.type) == kTypes.end())
      wrong(entry_, fmt::format("has the invalid type \"{}\"; use one of {}", out_.type, fmt::join(kTypes, ", ")));
    if (out_.type == "stock" && out_.deletes)
      wrong(entry_, "cannot have `deletes`: Uber Kraken does not support deleting tags");
    for (const std::string& what : check_security(out_.server)) wrong(entry_, what);
    if (const auto hosts = HostList::parse(out_.allow_redirect); !hosts)
      wrong(entry_, "has an invalid allow_redirect: " + hosts.error().detail);
    if (const auto safe = check_plaintext(out_); !safe) wrong(entry_, safe.error().detail);
    return std::move(out_);
  }

 private:
  void wrong(const Tree& at, const std::string& what) {
    errors_.push_back(fmt::format("{}: the remote {} {}", at.where(), out_.name, what));
  }

  void read_match(const Tree& list, Result<> (*check_one)(const std::string&)) {
    if (list.kind != Tree::Kind::kList) return wrong(list, "must have a list for `match`");
    for (const Tree& item : list.list) {
      if (item.kind != Tree::Kind::kScalar) {
        wrong(item, "has an item in `match` that is empty or not text; put each expression in quotes");
      } else if (const auto valid = check_one(item.scalar); !valid) {
        wrong(item, "has an invalid `match`: " + valid.error().detail);
      }
      out_.match.push_back(item.scalar);
    }
  }

  void read_keys(const std::string& prefix, const Tree& tree) {
    for (const auto& [key, value] : tree.map) {
      const std::string path = prefix + key;
      if (value.kind == Tree::Kind::kNull) continue;  // leaves the default
      if (path == "match") {
        read_match(value, check_search_expression);
      } else if (path == "security.realms" || path == "allow_redirect") {
        if (value.kind != Tree::Kind::kList) wrong(value, fmt::format("must have a list for `{}`", path));
        for (const Tree& item : value.list)
          (path == "security.realms" ? out_.server.realms : out_.allow_redirect).push_back(item.scalar);
      } else if (value.kind == Tree::Kind::kMap) {
        read_keys(path + ".", value);
      } else if (value.kind == Tree::Kind::kList) {
        wrong(value, fmt::format("must have a single value for {}, not a list", path));
      } else {
        read_value(path, value);
      }
    }
  }

  void read_value(const std::string& path, const Tree& value) {
    const std::string& text = value.scalar;
    if (path == "address") {
      out_.server.address = text;
    } else if (path == "type") {
      out_.type = text;
    } else if (path == "deletes") {
      read_boolean(path, value, out_.deletes);
    } else if (path == "plaintext") {
      read_boolean(path, value, out_.plaintext);
    } else if (path == "security.basic.username") {
      out_.server.username = text;
    } else if (path == "security.basic.password") {
      out_.server.password.text = text;
    } else if (path == "security.basic.identitytoken") {
      out_.server.identity_token.text = text;
    } else if (const auto* key = std::ranges::find(kTextKeys, path, &TextKey::path); key != kTextKeys.end()) {
      out_.server.*key->value = text;
    } else if (path == "security.tls.client.disabled") {
      read_boolean(path, value, out_.server.plain);
    } else {
      wrong(value, fmt::format("has the unknown key \"{}\"", path));
    }
  }

  void read_boolean(const std::string& path, const Tree& value, bool& out) {
    const auto parsed = parse_boolean(value.scalar);
    if (!parsed) return wrong(value, fmt::format("has an invalid {}: {}", path, parsed.error().detail));
    out = *parsed;
  }

  const Tree& entry_;
  std::vector<std::string>& errors_;
  Remote out_;
};

}  // namespace

Result<std::vector<Remote>> remotes_of(const Tree& tree) {
  if (tree.kind != Tree::Kind::kMap) return fail(Code::kInvalidArgument, "must be a map keyed by name");
  std::vector<Remote> out;
  std::vector<std::string> errors;
  for (const auto& [name, entry] : tree.map) out.push_back(Reader(name, entry, errors).read());
  if (!errors.empty()) return fail(Code::kInvalidArgument, "is invalid at {}", fmt::join(errors, "; "));
  return out;
}

Tree tree_of(const std::vector<Remote>& remotes) {
  Tree tree;
  tree.kind = Tree::Kind::kMap;
  const auto yes_or_no = [](bool value) { return Tree::text(value ? "true" : "false"); };
  for (const Remote& remote : remotes) {
    Tree entry;
    entry.at_path("address") = Tree::text(remote.server.address);
    entry.at_path("type") = Tree::text(remote.type);
    entry.at_path("match") = Tree::texts(remote.match);
    entry.at_path("deletes") = yes_or_no(remote.deletes);
    if (remote.plaintext) entry.at_path("plaintext") = yes_or_no(true);
    if (!remote.server.username.empty()) {
      entry.at_path("security.basic.username") = Tree::text(remote.server.username);
      if (remote.server.password_file.empty()) entry.at_path("security.basic.password") = Tree::text("***");
    }
    if (!remote.server.identity_token.text.empty()) entry.at_path("security.basic.identitytoken") = Tree::text("***");
    if (!remote.server.realms.empty()) entry.at_path("security.realms") = Tree::texts(remote.server.realms);
    if (!remote.allow_redirect.empty()) entry.at_path("allow_redirect") = Tree::texts(remote.allow_redirect);
    for (const auto& [path, value] : kTextKeys)
      if (!(remote.server.*value).empty()) entry.at_path(path) = Tree::text(remote.server.*value);
    entry.at_path("security.tls.client.disabled") = yes_or_no(remote.server.plain);
    tree.map.emplace_back(remote.name, std::move(entry));
  }
  return tree;
}

}  // namespace kraken::config
