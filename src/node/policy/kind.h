#pragma once
// What the policy knows about each kind of entry. Everything else in this directory works on any kind.
// Threads: any; a Kind has no state.

#include <functional>
#include <set>
#include <span>

#include "src/api/messages/policy.h"
#include "src/node/policy/entry.h"

namespace kraken::policy {

/// Who changes the policy, and what the node knows besides it. The default may do everything.
struct Author {
  std::string subject = "node";
  std::string actor = {};  // as histories name it
  WallTime now = {};
  bool has_logins = true;
  std::function<bool(std::string_view pattern)> administers = [](std::string_view) { return true; };
  /// Of the rules that name the subject or one of its groups.
  std::function<std::set<std::string>(std::string_view)> patterns_granted_to = [](std::string_view) {
    return std::set<std::string>();
  };
  /// Fails if nobody can be that subject.
  std::function<Result<>(std::string_view)> check_subject = [](std::string_view) { return Result<>(); };
  std::function<bool(const std::string& user)> is_in_users_file = [](const std::string&) { return false; };
  /// Whether a `backends` entry stands for that registry.
  std::function<bool(const std::string& host)> is_backend = [](const std::string&) { return false; };

  bool administers_all() const { return administers("**"); }
  /// kDenied.
  Result<> check_admin(std::string_view pattern) const;
};

/// Each `Value` that is passed to one is of its type.
class Kind {
 public:
  struct Facts {
    std::string_view noun;
    std::string_view prefix;  // of its rows
    std::size_t count_max;
    bool is_for_teams = false;
    bool needs_logins = false;
    bool is_per_document = false;  // two documents may use one key
  };
  explicit Kind(Facts kind_facts) : facts(kind_facts) {}
  Kind(const Kind&) = delete;
  Kind& operator=(const Kind&) = delete;
  virtual ~Kind() = default;

  virtual std::vector<Value> split(const config::Policy& policy) const = 0;
  virtual void join(const Value& value, config::Policy& policy) const = 0;
  /// Adds a value to an earlier one with its key. Returns false if they cannot be one entry.
  virtual bool merge(Value& /*earlier*/, const Value& /*value*/) const { return false; }

  virtual std::string key(const Value& value) const = 0;
  /// The text of its row, without what `secrets` returns.
  virtual std::string text(const Value& value) const = 0;
  /// Checks the key too.
  virtual Result<Value> read(std::string_view key, const std::string& text) const = 0;
  /// The members that are stored apart, so that backups lack them.
  virtual std::vector<std::string*> secrets(Value& /*value*/) const { return {}; }
  /// An entry of node.yaml and a stored one are the same entry if they agree in this.
  virtual std::string identity(const Value& value) const { return key(value); }

  // What people see. It has no secret.
  virtual std::string name(const Value& value) const { return key(value); }
  virtual std::string show(const Value& value) const = 0;
  /// It differs if a secret does.
  virtual Names secret_marks(Value value) const;

  /// The repository patterns that it is about. Only their administrators see it.
  virtual Names scope(const Value& /*value*/) const { return {"**"}; }
  /// kDenied unless the author may add or remove it.
  virtual Result<> check_author(const Value& value, const Author& author) const;
  /// Whether it may be added. A stored one is not checked again.
  virtual Result<> check(const Value& /*value*/, const Author& /*author*/) const { return {}; }
  /// Fills in what a document leaves to the cluster, such as times and hidden secrets. `stored` may be null.
  virtual Result<> complete(Value& value, const Entry* stored, const Author& author) const;
  /// Whether retention may delete more once `before` has become `after`, which is null for a removal.
  virtual bool may_free_tags(const Value& /*before*/, const Value* /*after*/) const { return false; }

  std::string row(const Value& value, const std::string& document) const;
  /// For example "quota team-a/**".
  std::string title(const Value& value) const;
  bool is_visible(const Entry& entry, const Author& author) const;

  const Facts facts;
};

/// In the order of Value's alternatives.
std::span<const Kind* const, kKindCount> kinds();
/// REQUIRES: the value is readable.
inline const Kind& kind_of(const Value& value) { return *kinds()[value.index()]; }
/// The index of the kind that has this row, or kKindCount.
std::size_t kind_index_of(std::string_view row);

// The files *_kinds.cc define these. kinds() does not compile if a type lacks one.
const Kind& kind_for(std::type_identity<config::User> type);
const Kind& kind_for(std::type_identity<config::GroupMember> type);
const Kind& kind_for(std::type_identity<config::AccessRule> type);
const Kind& kind_for(std::type_identity<access::Robot> type);
const Kind& kind_for(std::type_identity<config::Quota> type);
const Kind& kind_for(std::type_identity<config::ProtectRule> type);
const Kind& kind_for(std::type_identity<Retention> type);
const Kind& kind_for(std::type_identity<config::WebhookHost> type);
const Kind& kind_for(std::type_identity<config::NotifiedEndpoint> type);
const Kind& kind_for(std::type_identity<config::Mirror> type);
const Kind& kind_for(std::type_identity<config::Remote> type);

/// `secrets` is the text of the row beside it, or empty.
Entry read_entry(const Kind& kind, std::string row, std::string_view text, std::string_view secrets);
/// The text for that row, or none if the value has no secrets.
std::optional<std::string> secrets_text(const Kind& kind, Value value);

// Shared by the kinds.

/// Splits a key at its first space.
std::pair<std::string, std::string> words_of(std::string_view key);
/// The error for a hidden secret that the cluster does not have.
std::unexpected<Error> secret_needed();

}  // namespace kraken::policy
