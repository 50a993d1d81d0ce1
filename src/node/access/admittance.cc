#include "src/node/access/admittance.h"

#include <fmt/ranges.h>

#include "src/api/admin.h"
#include "src/api/messages/admin.h"
#include "src/api/registry.h"
#include "src/base/events.h"
#include "src/base/log.h"
#include "src/net/identity.h"
#include "src/node/metadata/state/tables.h"
#include "src/node/peers/nodes.h"

namespace kraken::access {
namespace {

using metadata::kClosed;

constexpr Duration kLookSoon = std::chrono::milliseconds(100);
constexpr Duration kLookAgain = std::chrono::seconds(1);
constexpr const char* kOpenMode = "open";

Result<> check_against_record(const config::Access& access, bool is_closed) {
  if (!is_closed || access.is_on() || access.open) return {};
  return fail(Code::kDenied,
              "this node's cluster requires logins, but its configuration has none. Give it the `access` section of "
              "the other nodes, or `access: {{enabled: true}}`. To open the cluster to everybody instead, set "
              "access.open: true on every node");
}

net::Task<http::Refusal> refuse_until_admitting(std::string why) { co_return fail(Code::kUnavailable, "{}", why); }

net::Task<http::Refusal> postpone_denial(net::Task<http::Refusal> decision, Error why) {
  KR_CO_TRY(http::Refusal refusal, co_await std::move(decision));
  if (refusal && refusal->status == 403)
    co_return std::unexpected(std::move(why).within("permissions are not known yet"));
  co_return refusal;
}

/// For a step that is repeated. Fails only if it was cancelled.
Result<> unless_cancelled(Result<> step) {
  if (step || step.error().code == Code::kCancelled) return step;
  if (!step.error().retryable()) log::warn("access.record_failed", "error=\"{}\"", step.error().to_string());
  return {};
}

}  // namespace

Result<> check_closed(const config::NodeConfig& config, const kv::View& store) {
  if (config.access.is_on() || config.access.open) return {};
  KR_TRY(const auto row, metadata::state::kSettings.get(store, metadata::kSystemShard, {kClosed.of()}));
  return check_against_record(config.access, row.has_value());
}

std::string access_mode(const config::Access& access) {
  if (access.is_on()) return "on";
  return access.open ? kOpenMode : "off";
}

Admittance::Admittance(Deps deps, const kv::View& store, bool is_filling) : deps_(deps) {
  // An unreadable row is repaired from the other nodes, and read then.
  if (!deps_.followed.load(store, kClosed.prefix, [this](const auto&) { note_record(); })) return;
  if (has_logins()) {
    // While stored data waits for its migration, there may be no quorum, and operators must log in to see why.
    is_known_ = !is_filling && (is_closed_ || !deps_.client.may_propose());
  } else {
    // The cluster may have been closed while this node was away. Nodes with logins then talk to it only over TLS.
    is_known_ = deps_.certificates.client() == nullptr;
  }
}

void Admittance::note_record() { is_closed_ = !deps_.followed.below(kClosed.prefix).empty(); }

void Admittance::share_rights() {
  deps_.policy.subscribe([gate = deps_.gate](const policy::Snapshot& now, const policy::Snapshot& before) {
    const bool is_same = before.has_rows() && now.rights() == before.rights() &&
                         now.version<config::AccessRule>() == before.version<config::AccessRule>();
    if (now.has_rows() && !is_same) gate->share(Directory::of(now));
  });
}

net::Task<> Admittance::run(net::WorkerScope& scope) {
  const metadata::Settings settings = deps_.client.settings();
  scope.add(deps_.followed.follow(settings, kClosed.prefix, [this](const auto&) { note_record(); }));
  if (has_logins()) deps_.gate->set_first_rules(rules_of_new_cluster());

  while (!is_known_) {
    auto learned = co_await catch_up();
    if (learned) {
      is_known_ = true;
    } else {
      if (!has_logins() && learned.error().code == Code::kDenied) co_return learned;
      KR_CO_CHECK(unless_cancelled(std::move(learned)));
      KR_CO_CHECK(co_await net::sleep_for(kLookSoon));
    }
  }
  if (has_logins()) share_rights();

  if (has_logins() || deps_.config.open)
    scope.add({.name = "access.record",
               .step = [this] { return has_logins() ? close() : reopen(); },
               .pause = [this] { return has_logins() && !is_closed_ ? kLookSoon : kLookAgain; },
               .first = net::Worker::kAtOnce});
  co_return Result<>();
}

/// A node with logins admits nobody before the record is on its own disk.
net::Task<> Admittance::catch_up() {
  if (has_logins()) {
    KR_CO_CHECK(co_await close());
    KR_CO_CHECK(co_await deps_.policy.current());
  } else {
    // Data that still waits for its migration lacks the record even if its cluster is closed.
    KR_CO_CHECK(deps_.client.may_propose());
  }
  KR_CO_CHECK(co_await deps_.followed.catch_up(deps_.client.settings(), kClosed.of()));
  co_return check_against_record(deps_.config, is_closed_);
}

net::Task<> Admittance::close() {
  // Nothing can be written before the migration, which stores the record and the first rules itself.
  if (is_closed_ || !deps_.client.may_propose()) co_return Result<>();
  const metadata::Settings settings = deps_.client.settings();
  KR_CO_CHECK(co_await deps_.gate->store_first_rules(settings));
  KR_CO_TRY(const bool is_first, co_await settings.put(kClosed.of(), "", std::uint64_t{0}));
  if (is_first) log::info("access.closed", "what=\"every node of this cluster now requires logins\"");
  co_return Result<>();
}

net::Task<> Admittance::reopen() {
  const auto record = deps_.followed.below(kClosed.prefix);
  if (record.empty()) co_return Result<>();
  admin::PeerSummary own{.settings = {{"access", access_mode(deps_.config)}}};
  auto asking = deps_.nodes.call_all(api::kStatus.peer(api::Status::OfAgents()), peers::ready(std::move(own)));
  KR_CO_TRY(auto answers, co_await std::move(asking));
  std::vector<std::string> not_open;
  for (std::size_t i = 0; i < answers.values.size(); ++i)
    if (answers.values[i].settings["access"] != kOpenMode) not_open.push_back(answers.labels[i]);
  for (const auto& [label, error] : answers.errors) not_open.push_back(label + " (no response)");
  {
    const std::scoped_lock lock(mutex_);
    not_open_ = not_open;
  }
  if (!not_open.empty()) co_return Result<>();
  KR_CO_TRY(const bool is_first, co_await deps_.client.settings().erase(kClosed.of(), record.front().revision));
  if (!is_first) co_return Result<>();
  events::record("access", deps_.nodes.self(), "opened the cluster, because every node has access.open");
  log::info("access.opened", "what=\"every node has access.open, so this cluster no longer requires logins\"");
  co_return Result<>();
}

Result<> Admittance::check(const config::Access& access) const {
  KR_CHECK(check_against_record(access, is_closed_));
  if (access.is_on() == has_logins()) return {};
  return fail(Code::kInvalidArgument, "this configuration turns logins {}, which requires a restart",
              has_logins() ? "off" : "on");
}

bool Admittance::admits() const {
  return has_logins() ? !deps_.gate->shared_state().empty() : is_known_ && !is_closed_;
}

std::string Admittance::why_not_admitting() const {
  if (admits()) return {};
  if (has_logins()) return "users and permissions are not loaded yet";
  if (!is_closed_ && !deps_.client.may_propose())
    return "this node has no logins, and cannot tell yet whether its cluster requires them; /readyz on its admin port "
           "says what it waits for";
  if (!is_closed_) return "this node has no logins, and needs a quorum to learn whether its cluster requires them";
  if (!deps_.config.open)
    return "the cluster now requires logins, and this node has none; restart it with the `access` section of the "
           "other nodes";
  const std::scoped_lock lock(mutex_);
  return fmt::format("the cluster requires logins until every node runs with access.open: true; waiting for {}",
                     not_open_.empty() ? "a quorum" : fmt::format("{}", fmt::join(not_open_, ", ")));
}

bool Admittance::is_exempt(const http::Operation& operation) const {
  const http::Route& route = operation.route;
  // Nodes that drop TLS along with the logins ask each other without a certificate.
  if (route.action == http::Action::kProbe || route.path == api::kStatus.peer.path ||
      route.path == api::kRing.contacts.path)
    return true;
  // The quorum may depend on a node that still needs the CA. It proves cluster.token.
  if (route.path == api::kCredentials.node_authority.path) return true;
  const net::Certificates& certificates = deps_.certificates;
  const auto own = net::Identity::parse(certificates.identity());
  if (!own || !operation.way.is_certified || !own->has_mate(operation.way.identity, "node")) return false;
  const auto caller = net::Identity::parse(operation.way.identity);
  // Without a gate, nothing would limit a request that a node has forwarded for a client.
  return caller && certificates.trust().has_node(caller->label) && !is_for_client(operation);
}

http::Rule Admittance::rule() const {
  return {[this](const http::Operation& operation) { return !has_logins() && !admits() && !is_exempt(operation); },
          [this](http::Operation&) { return refuse_until_admitting(why_not_admitting()); }};
}

http::Rule Admittance::gate_rule() const {
  http::Rule rule = deps_.gate->rule();
  rule.decide = [this, decide = std::move(rule.decide)](http::Operation& operation) {
    Result<> is_migrated = deps_.client.may_propose();
    return is_migrated ? decide(operation) : postpone_denial(decide(operation), std::move(is_migrated).error());
  };
  return rule;
}

}  // namespace kraken::access
