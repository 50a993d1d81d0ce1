#include "src/node/access/joining.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "config/host.h"
#include "config/host_list.h"
#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/core/base64.h"
#include "src/net/deadline.h"
#include "src/net/file_pool.h"
#include "src/net/identity.h"
#include "src/net/issue.h"
#include "src/net/signature.h"
#include "src/net/x509.h"

namespace kraken::access {
namespace {

using std::chrono::hours;

constexpr Duration kForgetEvery = hours(1);
constexpr Duration kTurnMax = std::chrono::seconds(20);
constexpr std::size_t kWaitingJoinsMax = 1000;
constexpr std::size_t kObservedMax = 20'000;
constexpr std::size_t kAddressesMax = 8;
constexpr std::string_view kSharedSecret = "the shared secret";

std::unique_ptr<const SharedSecret> secret_of(const std::string& text) {
  return text.empty() ? nullptr : std::make_unique<const SharedSecret>(text);
}

/// "fe80::1%eth0" is known by that name on one host alone.
std::string without_zone(std::string address) {
  address.resize(std::min(address.find('%'), address.size()));
  return address;
}

}  // namespace

Joining::Joining(const Options& options, std::shared_ptr<const net::Certificates> certificates,
                 metadata::Settings settings, net::FilePool& pool, net::Executor loop)
    : folder_(options.folder),
      grace_(options.grace),
      lifetime_max_(options.lifetime_max),
      has_revocations_(options.has_revocations),
      node_addresses_(options.node_addresses),
      install_command_(options.install_command),
      shared_(secret_of(options.shared_secret)),
      certificates_(std::move(certificates)),
      pool_(pool),
      loop_(std::move(loop)),
      tokens_(settings),
      names_(settings),
      turns_(1, kWaitingJoinsMax) {}

Result<net::Certificates::Root> Joining::authority() const {
  if (certificates_->identity().empty() || folder_.empty())
    return fail(
        Code::kUnsupported,
        "this node cannot enroll agents: tls.dir has no node certificate; create one with `kraken cert issue node`");
  return certificates_->root();
}

/// Read each time: it comes and goes with the files.
Result<net::TlsFiles> Joining::agents_authority() const {
  const std::filesystem::path folder(folder_);
  std::error_code ec;
  if (!std::filesystem::exists(folder / "agents-ca.key", ec))
    return fail(Code::kUnsupported,
                "this node cannot sign agent certificates: {} has no agents-ca.key; create it with `kraken cert issue "
                "agents-ca`",
                folder_);
  net::TlsFiles files;
  KR_TRY(files.certificate, net::PemFile::read(folder / "agents-ca.crt"));
  KR_TRY(files.key, net::PemFile::read(folder / "agents-ca.key"));
  return files;
}

std::string Joining::authorities() const {
  const net::TlsFiles own = certificates_->files();
  std::string all;
  for (const net::PemFile& authority : own.authorities) all += authority.text;
  return all;
}

net::Task<std::string> Joining::issuer() const {
  return pool_.run([this]() -> Result<std::string> {
    const auto facts = net::read_certificates(agents_authority().value_or(net::TlsFiles{}).certificate);
    return facts ? facts->front().fingerprint : "";
  });
}

// ---- who may join ----

/// An agent goes on by the certificate that it has.
Result<Joining::Right> Joining::right_of_certificate(const api::AgentJoin& asked) const {
  if (!has_revocations_()) return fail(Code::kUnavailable, "this node has not loaded the revoked certificates yet");
  const net::PemFile chain{.path = "the agent's certificate", .text = asked.certificate};
  const auto read = net::read_certificates(chain);
  if (!read) return fail(Code::kDenied, "{}", read.error().detail);
  const auto& facts = *read;
  const WallTime now = system_clock().wall();
  const WallTime expiry = facts.front().until;
  if (expiry <= now - grace_)
    return fail(Code::kDenied, "the certificate has expired, and enrollment.grace has passed");
  const bool has_expired = expiry <= now;
  KR_TRY(const std::string identity,
         net::signer_of(asked.request, from_base64(asked.signature).value_or(""), chain,
                        certificates_->files().authorities, has_expired ? expiry - std::chrono::seconds(1) : now));
  if (certificates_->trust().is_revoked(facts))
    return fail(Code::kDenied, "the certificate of {} was revoked", identity);
  const auto own = net::Identity::parse(certificates_->identity());
  if (!own || !own->has_mate(identity, "agent"))
    return fail(Code::kDenied, "{} is not an agent of this cluster", identity);
  return Right{.label = net::Identity::parse(identity)->label,
               .by = has_expired ? "its expired certificate" : "its certificate",
               .expired_key = has_expired ? facts.front().key : ""};
}

net::Task<Joining::Right> Joining::right_of(const api::AgentJoin& asked, std::string address) {
  if (!asked.certificate.empty()) co_return right_of_certificate(asked);
  const std::string what = asked.token.empty() ? std::string(kSharedSecret) : asked.token;
  if (const auto wait = guesses_.wait(address, what, system_clock().monotonic()); wait > wait.zero())
    co_return fail(Code::kOverloaded, "too many failed enrollment attempts from {}; try again in {} s", address,
                   wait.count());
  Result<Right> right = fail(Code::kNotFound, "the shared secret (AUTH_SECRET) is wrong or is not set on the cluster");
  if (!asked.token.empty()) {
    const auto token = co_await tokens_.find(asked.token, asked.secret, system_clock().wall());
    if (token) {
      right = Right{.label = asked.label, .by = "token " + token->id, .token = token->id, .replaces = token->replaces};
    } else {
      right = std::unexpected(token.error());
    }
  } else if (shared_) {
    KR_CO_TRY(const auto root, authority());
    // Whoever has the secret of all could be any of them anyway, and hosts that are set up anew have a new key.
    if (equal_secrets(asked.proof, shared_->proof(SharedSecret::Side::kAgent, root.fingerprint, asked.request)))
      right = Right{.label = asked.label,
                    .by = std::string(kSharedSecret),
                    .token = {},
                    .proof = shared_->proof(SharedSecret::Side::kNode, root.fingerprint, asked.request),
                    .replaces = true};
  }
  if (right) guesses_.was_right(address, what);
  if (right || right.error().code != Code::kNotFound) co_return right;
  guesses_.was_wrong(address, what, system_clock().monotonic());
  log::warn("agents.refused", "address={} error=\"{}\"", address, right.error().detail);
  co_return fail(Code::kDenied, "{}", right.error().detail);
}

// ---- what the agent gets ----

/// Never a node's address, even if the agent shares a host with it: clients such as Docker check nothing but the
/// address.
std::vector<std::string> Joining::addresses_for(const api::AgentJoin& asked, const std::string& source) const {
  std::vector<std::string> taken = node_addresses_ ? node_addresses_() : std::vector<std::string>();
  if (const auto own = net::read_certificates(certificates_->files().certificate))
    std::ranges::copy(own->front().hosts, std::back_inserter(taken));
  std::erase_if(taken, [](const std::string& host) { return !config::is_address(host); });
  const auto nodes = config::HostList::parse(taken);

  std::vector<std::string> addresses;
  const auto add = [&](const std::string& text) {
    const std::string address = config::plain_host(text);
    if (!config::is_address(address) || config::is_every_address(address) || !nodes || nodes->has({}, address)) return;
    if (addresses.size() < kAddressesMax && !std::ranges::contains(addresses, address)) addresses.push_back(address);
  };
  add(source);
  std::ranges::for_each(asked.addresses, add);
  return addresses;
}

/// Takes the name, and a use of the token. The use goes first: one may be lost, but none is taken twice.
net::Task<void> Joining::settle(const Right& right, const std::string& key, WallTime until) {
  const WallTime now = system_clock().wall();
  KR_CO_TRY(const AgentNames::Reservation seen,
            co_await names_.look(right.label, right.expired_key.empty() ? now : now - grace_));
  // The revocation of a replaced key expires with its certificate, so only the last holder of a name may return.
  if (!right.expired_key.empty() && (!seen.holder || seen.holder->key != right.expired_key))
    co_return fail(
        Code::kDenied,
        "the certificate of agent {} has expired, and its key no longer holds that name; enroll again with a new token",
        right.label);
  const bool is_repeated = seen.holder && seen.holder->key == key;
  if (seen.holder && !is_repeated && !right.replaces)
    co_return fail(Code::kDenied,
                   "another host is enrolled as agent {} until its certificate expires; set a different agent.label, "
                   "or create the token with --replace",
                   right.label);
  if (!right.token.empty() && !is_repeated) KR_CO_CHECK(co_await tokens_.use(right.token, now));
  if (!right.token.empty() && !is_repeated && seen.holder) KR_CO_CHECK(co_await names_.revoke(*seen.holder));
  co_return co_await names_.take(right.label, {.key = key, .until = until}, seen.revision);
}

net::Task<api::AgentCertificate> Joining::in_turn(api::AgentJoin asked, std::string address,
                                                  std::shared_ptr<http::AuditEntry> audit) {
  // All at once they would only take each other's turn at the token's row.
  KR_CO_TRY(const auto turn, co_await turns_.acquire(kTurnMax));
  KR_CO_TRY(const std::string key, net::key_of_request(asked.request));
  KR_CO_TRY(const Right right, co_await right_of(asked, address));
  const auto sign = [&]() -> Result<std::string> {
    KR_TRY(const net::TlsFiles authority, agents_authority());
    return net::issue_agent(authority,
                            {.request = asked.request,
                             .label = right.label,
                             .addresses = addresses_for(asked, address),
                             .lifetime = AgentNames::kEnrolledLifetime},
                            system_clock().wall());
  };
  // What cannot be signed costs no use.
  KR_CO_TRY(const std::string certificate, co_await pool_.run(sign));
  KR_CO_TRY(const auto facts, net::read_certificates({.path = "a new certificate", .text = certificate}));
  if (certificates_->trust().is_revoked(facts))
    co_return fail(Code::kDenied,
                   "the agent's key or the agent CA was revoked; empty the agent's tls.dir and enroll again");
  if (audit) {
    audit->note("who", "agent:" + right.label);
    audit->note("by", right.by);
    audit->note("key", key);
    KR_CO_CHECK(co_await audit->begin());
  }
  KR_CO_CHECK(co_await settle(right, key, facts.front().until));
  log::info("agents.joined", "agent={} address={} by=\"{}\"", right.label, address, right.by);
  co_return api::AgentCertificate{.certificate = certificate, .authorities = authorities(), .proof = right.proof};
}

net::Task<api::AgentCertificate> Joining::join(api::AgentJoin asked, std::string address,
                                               std::shared_ptr<http::AuditEntry> audit) {
  KR_CO_CHECK(authority());
  co_return co_await net::on(loop_, in_turn(std::move(asked), without_zone(std::move(address)), std::move(audit)));
}

void Joining::observe(const net::PeerCertificate& certificate) {
  const net::CertificateFacts& facts = certificate.chain.front();
  const auto identity = net::Identity::parse(facts.identity);
  if (!identity || identity->role != "agent" || reserved_.find(facts.key, system_clock().wall())) return;
  {
    const std::scoped_lock lock(mutex_);
    if (observed_.size() < kObservedMax) observed_[identity->label] = {.key = facts.key, .until = facts.until};
  }
  has_observed_.notify();
}

net::Task<void> Joining::reserve(std::string name, AgentNames::Holder holder) {
  const WallTime now = system_clock().wall();
  KR_CO_TRY(const AgentNames::Reservation seen, co_await names_.look(name, now));
  if (!seen.holder) KR_CO_CHECK(co_await names_.take(std::move(name), holder, seen.revision));
  reserved_.add(holder.key, true, seen.holder.value_or(holder).until, now);
  co_return Result<>{};
}

/// After a failure, the agent's next heartbeat brings its name back.
net::Task<void> Joining::reserve_next() {
  const auto next = [this] {
    const std::scoped_lock lock(mutex_);
    return observed_.empty() ? decltype(observed_)::node_type() : observed_.extract(observed_.begin());
  }();
  if (next) co_return co_await reserve(next.key(), next.mapped());
  co_return Result<>();
}

net::Task<void> Joining::forget_ended() {
  const WallTime now = system_clock().wall();
  const auto forgot_tokens = co_await tokens_.forget(now);
  KR_CO_CHECK(co_await names_.forget(now, grace_, lifetime_max_));
  KR_CO_CHECK(forgot_tokens);
  co_return Result<>();
}

void Joining::add_workers(net::WorkerScope& scope) {
  const auto until_next_name = [this] {
    const std::scoped_lock lock(mutex_);
    return observed_.empty() ? net::Worker::kNever : net::Worker::kAtOnce;
  };
  scope.add({.name = "agents.reserve_names",
             .step = [this] { return reserve_next(); },
             .pause = until_next_name,
             .woken_by = &has_observed_});
  // One node is enough, so the jitter keeps them apart.
  scope.add({.name = "agents.forget",
             .step = [this] { return forget_ended(); },
             .pause = [] { return jittered(kForgetEvery * 5 / 4); }});
}

}  // namespace kraken::access
