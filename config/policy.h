#pragma once
// The cluster's policy as people write it: in a document for `kraken apply`, or in node.yaml (docs/guides/policy.md).
// Threads: plain values.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.h"
#include "config/fields.h"

namespace kraken::config {

/// Output has it in place of a secret. In a document, it stands for the secret that the cluster has.
inline constexpr std::string_view kHiddenSecret = "***";
/// The bounds of the length of a token's secret.
inline constexpr std::size_t kTokenSecretMin = 32, kTokenSecretMax = 256;

struct User {
  std::string name;
  std::string password_hash = {};
};

struct GroupMember {
  std::string group;
  std::string who;
};

struct Token {
  std::string name;
  std::vector<std::string> may = {}, on = {};
  Duration ttl = std::chrono::days(90);
  std::string secret = {};  // If it is empty, `kraken token rotate` generates one.
};

struct Quota {
  std::string repositories;
  std::uint64_t bytes = 0;
};

/// A team's webhooks may name it.
struct WebhookHost {
  std::string address;  // HOST[:PORT]
};

struct Policy {
  std::vector<User> users = {};
  std::vector<GroupMember> groups = {};
  std::vector<AccessRule> rules = {};
  std::vector<Token> tokens = {};
  std::vector<Quota> quotas = {};
  std::vector<ProtectRule> protect = {};
  std::vector<RetentionRule> retention = {};
  std::vector<WebhookHost> webhook_hosts = {};
  std::vector<NotifiedEndpoint> webhooks = {};
  std::vector<Mirror> mirrors = {};
  std::vector<Remote> remotes = {};
};

struct Document {
  std::string name = {};
  Policy policy = {};
};

Fields fields(Policy& policy);
Fields fields(Document& document);

/// The part of a node's configuration that is policy.
Policy policy_of(const NodeConfig& config);

Result<> check_document_name(const std::string& name);
/// Splits a text at its `---` lines, and leaves out what is empty. `name` stands for the file in errors.
Result<std::vector<Tree>> parse_documents(const std::string& text, const std::string& name,
                                          const Environment& environment);
/// kInvalidArgument has a line for each error, with its file and line. None repeats a secret.
Result<Document> read_document(const Tree& tree);
/// Reads what `print` has written.
Result<Policy> parse_policy(const std::string& text);

/// Both hide secrets, and leave out the settings that have their defaults.
Tree print(Policy policy);
Tree print(Document document);

}  // namespace kraken::config
