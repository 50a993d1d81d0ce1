#include "src/agent/access/joining.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "config/host.h"
#include "src/agent/cluster/known_nodes.h"
#include "src/api/registry.h"
#include "src/base/backoff.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/core/base64.h"
#include "src/net/deadline.h"
#include "src/net/file_pool.h"
#include "src/net/identity.h"
#include "src/net/issue.h"
#include "src/net/signature.h"
#include "src/net/x509.h"
#include "src/registry/auth/join_client.h"

namespace kraken::agent {

using namespace std::chrono_literals;
using std::filesystem::path;

namespace {

constexpr Duration kJoinMax = 10min;
constexpr Duration kPauseMin = 1s;
constexpr Duration kPauseMax = 30s;
constexpr Duration kLookEvery = 1min;
constexpr Duration kCompareEvery = 5min;  // with the cluster's CAs
constexpr Duration kRenewalPauseMax = 15min;
constexpr std::string_view kAgentsAuthority = "/agents-ca";

/// Whether the same may succeed later, or at another node.
bool may_help(const Error& error) {
  return error.code != Code::kDenied && error.code != Code::kInvalidArgument && error.code != Code::kUnsupported &&
         error.code != Code::kCancelled;
}

}  // namespace

std::string identity_problem(const net::PemFile& certificate, const std::string& label) {
  const auto chain = net::read_certificates(certificate);
  if (!chain || chain->size() < 2 || !chain->at(1).identity.ends_with(kAgentsAuthority)) return "";
  const auto identity = net::Identity::parse(chain->front().identity);
  if (!identity || identity->label == label) return "";
  return fmt::format(
      "this host has the certificate of agent {0}. If it is a clone, start the agent with a join token in "
      "KRAKEN_TOKEN; if it was renamed, set agent.label to {0}",
      identity->label);
}

/// What is in the folder.
struct Joining::Held {
  bool is_there = false;
  bool is_joined = false;  // made by the authority for agents, and not by hand
  WallTime from;
  WallTime until;
  bool lives(WallTime now) const { return is_there && now < until; }
};

net::Task<Joining::Held> Joining::held() {
  const auto look = [this]() -> Result<Held> {
    const auto file = net::PemFile::read(path(options_.folder) / "agent.crt");
    const auto facts = file ? net::read_certificates(*file) : std::unexpected(file.error());
    if (!facts) return Held{};
    return Held{.is_there = true,
                .is_joined = facts->size() > 1 && facts->at(1).identity.ends_with(kAgentsAuthority),
                .from = facts->front().from,
                .until = facts->front().until};
  };
  return pool_.run(look);
}

/// The first time it is made. A try that is repeated has the same one, by which the cluster knows it again.
net::Task<net::PemFile> Joining::key() {
  const auto find = [this]() -> Result<net::PemFile> {
    const path file = path(options_.folder) / "agent.key";
    std::error_code ec;
    if (std::filesystem::exists(file, ec)) return net::PemFile::read(file);
    KR_TRY(const std::string made, net::make_key());
    KR_CHECK(file::make_folders(options_.folder));
    KR_CHECK(file::replace(file, made, 0600));
    return net::PemFile{.path = file, .text = made};
  };
  return pool_.run(find);
}

/// Nothing is believed of the node, and nothing told to it, before it has shown to be of the cluster that was meant.
net::Task<void> Joining::join_at(net::HostPort node) {
  KR_CO_TRY(const auto shown, co_await access::ask_for_authority(pool_, node, api::kCredentials.authority));
  const std::string name = config::host_with_port(node.host, node.port);
  const std::string& fingerprint = shown.fingerprint;
  if (options_.token) KR_CO_CHECK(access::check_against_token(shown, *options_.token));

  KR_CO_TRY(const net::PemFile own, co_await key());
  KR_CO_TRY(const std::string request, net::ask_for_certificate(own));
  api::AgentJoin body{.request = request, .label = options_.label, .addresses = options_.addresses};
  std::string expected;
  if (options_.token) {
    body.token = options_.token->id;
    body.secret = options_.token->secret;
  } else {
    const auto prove = [&]() -> Result<std::pair<std::string, std::string>> {
      const SharedSecret secret(options_.shared_secret);
      return std::pair(secret.proof(SharedSecret::Side::kAgent, fingerprint, request),
                       secret.proof(SharedSecret::Side::kNode, fingerprint, request));
    };
    KR_CO_TRY(auto proofs, co_await pool_.run(prove));
    body.proof = std::move(proofs.first);
    expected = std::move(proofs.second);
  }
  KR_CO_TRY(const auto answer, co_await access::ask_to_join(pool_, node, api::kCredentials.join({}, body), shown.tls));
  if (!options_.token && !equal_secrets(answer.proof, expected))
    co_return fail(Code::kDenied, "{} is not trusted: it did not prove that it has the shared secret (AUTH_SECRET)",
                   name);
  co_return co_await take(answer, {shown.certificate});
}

net::Task<net::TlsFiles> Joining::own_files() {
  const auto read = [this]() -> Result<net::TlsFiles> {
    const path folder(options_.folder);
    net::TlsFiles own;
    KR_TRY(own.certificate, net::PemFile::read(folder / "agent.crt"));
    KR_TRY(own.key, net::PemFile::read(folder / "agent.key"));
    KR_TRY(net::PemFile authority, net::PemFile::read(folder / "ca.crt"));
    own.authorities.push_back(std::move(authority));
    return own;
  };
  return pool_.run(read);
}

/// Whether a renewal would bring other CAs, or a server certificate in place of one without the agents' name.
net::Task<bool> Joining::is_outdated() {
  KR_CO_TRY(const net::TlsFiles own, co_await own_files());
  KR_CO_TRY(const auto chain, net::read_certificates(own.certificate));
  KR_CO_TRY(const auto tls, net::TlsClient::make(own, false, config::kNodesName));
  KR_CO_TRY(const auto nodes,
            co_await pool_.run([this]() -> Result<std::vector<net::HostPort>> { return options_.nodes(); }));
  for (const net::HostPort& node : nodes) {
    const auto current = co_await access::ask_to_join(pool_, node, api::kCredentials.authority(), tls);
    if (!current && current.error().code == Code::kCancelled) co_return std::unexpected(current.error());
    if (!current || current->issuer.empty()) continue;
    co_return current->issuer != chain.back().fingerprint || current->authorities != own.authorities.front().text ||
        !net::names_host(own.certificate, config::kAgentsName);
  }
  co_return false;
}

net::Task<void> Joining::renew_at(net::HostPort node) {
  KR_CO_TRY(const net::TlsFiles own, co_await own_files());
  // The signature proves the key. An expired certificate would fail the handshake.
  const net::TlsFiles trusted{.certificate = {}, .key = {}, .passphrase = {}, .authorities = own.authorities};
  KR_CO_TRY(const auto tls, net::TlsClient::make(trusted, false, config::kNodesName));
  KR_CO_TRY(const std::string request, net::ask_for_certificate(own.key));
  KR_CO_TRY(const std::string signature, net::sign(own, request));
  const api::AgentJoin body{.request = request,
                            .addresses = options_.addresses,
                            .certificate = own.certificate.text,
                            .signature = base64(signature)};
  KR_CO_TRY(const auto answer, co_await access::ask_to_join(pool_, node, api::kCredentials.join({}, body), tls));
  co_return co_await take(answer, own.authorities);
}

/// Into the folder, if it is what was asked for. The certificate comes last: without it the rest counts for nothing.
net::Task<void> Joining::take(api::AgentCertificate answer, std::vector<net::PemFile> trusted) {
  const auto write = [&]() -> Result<> {
    const path folder(options_.folder);
    const net::PemFile made{.path = "the new certificate", .text = answer.certificate};
    KR_TRY(const net::PemFile own, net::PemFile::read(folder / "agent.key"));
    KR_TRY(const bool is_ours, net::is_key_of(own, {}, made));
    if (!is_ours) return fail(Code::kProtocol, "the issued certificate does not match this agent's key");
    if (const std::string why = net::why_not_trusted(made, trusted, false, system_clock().wall()); !why.empty())
      return fail(Code::kProtocol, "the issued certificate is invalid: {}; check that the clocks are synchronized",
                  why);
    KR_CHECK(file::replace(folder / "ca.crt", answer.authorities));
    return file::replace(folder / "agent.crt", made.text);
  };
  co_return co_await pool_.run(write);
}

net::Task<void> Joining::ask_all(bool renews) {
  Error last{Code::kInvalidArgument, "no node is configured; pass --join HOST or set cluster.hosts"};
  const auto list = [this]() -> Result<std::vector<net::HostPort>> { return options_.nodes(); };
  KR_CO_TRY(const auto nodes, co_await pool_.run(list));
  for (const net::HostPort& node : nodes) {
    auto request = renews ? renew_at(node) : join_at(node);
    auto done = co_await net::with_deadline(api::Credentials::kJoin.timeout, std::move(request), "join");
    if (done) co_return Result<>{};
    last = std::move(done).error();
    // Another node may have the authority that this one lacks.
    if (!may_help(last) && last.code != Code::kUnsupported) break;
  }
  co_return std::unexpected(std::move(last));
}

net::Task<bool> Joining::enroll_as_itself() {
  const auto own = co_await own_files();
  const std::string problem = own ? identity_problem(own->certificate, options_.label) : "";
  if (problem.empty()) co_return false;
  // The old files stay in use until the new ones are complete.
  Options fresh = options_;
  fresh.folder += "/new-" + Digest::of(options_.label).hex().substr(0, 8);
  Joining joining(fresh, pool_);
  Result<> joined = fail(Code::kDenied, "it has neither a join token nor AUTH_SECRET");
  if (options_.token || !options_.shared_secret.empty()) joined = co_await joining.ask_all(false);
  const auto install = [&]() -> Result<> {
    std::error_code ec;
    std::filesystem::remove(path(options_.folder) / "agent.crt", ec);  // after a crash, the agent enrolls again
    for (const char* name : {"agent.key", "ca.crt", "agent.crt"})
      if (!ec) std::filesystem::rename(path(fresh.folder) / name, path(options_.folder) / name, ec);
    if (ec) return fail_errno(ec.value(), options_.folder);
    std::filesystem::remove(fresh.folder, ec);
    return file::sync_folder(options_.folder);
  };
  if (joined) joined = co_await pool_.run(install);
  if (joined) log::info("agent.joined", "label={} folder={}", options_.label, options_.folder);
  if (!joined) log::warn("agent.foreign_certificate", "what=\"{}\" error=\"{}\"", problem, joined.error().detail);
  co_return joined.has_value();
}

net::Task<void> Joining::join() {
  KR_CO_CHECK(co_await enroll_as_itself());
  const MonotonicTime end = system_clock().monotonic() + kJoinMax;
  for (Duration pause = kPauseMin;; pause = Backoff{kPauseMin, kPauseMax}.next(pause)) {
    KR_CO_TRY(const Held held, co_await this->held());
    if (held.lives(system_clock().wall())) co_return Result<>{};
    if (!held.is_joined && !options_.token && options_.shared_secret.empty())
      co_return fail(Code::kInvalidArgument,
                     "{} has no certificate yet; set KRAKEN_TOKEN to a join token from `kraken cert token --agents`",
                     options_.folder);
    auto attempt = held.is_joined ? renew() : ask_all(false);
    const auto done = co_await std::move(attempt);
    if (done) {
      log::info("agent.joined", "label={} folder={}", options_.label, options_.folder);
      co_return Result<>{};
    }
    if (!may_help(done.error()) || system_clock().monotonic() + pause > end) co_return done;
    log::warn("agent.not_joined", "again_in_s={} error=\"{}\"", pause / 1s, done.error().detail);
    KR_CO_CHECK(co_await net::sleep_for(pause));
  }
}

/// By the certificate, also within the nodes' grace period after its expiry. If that is denied, by the token or secret.
net::Task<void> Joining::renew() {
  auto renewed = co_await ask_all(true);
  if (renewed || renewed.error().code == Code::kCancelled) co_return renewed;
  KR_CO_TRY(const Held held, co_await this->held());
  const bool is_denied = renewed.error().code == Code::kDenied;
  const bool has_expired = !held.lives(system_clock().wall());
  const bool can_enroll = options_.token || !options_.shared_secret.empty();
  if (is_denied && has_expired && !can_enroll)
    co_return fail(Code::kDenied,
                   "the agent's certificate has expired; start it with a new join token in KRAKEN_TOKEN ({})",
                   renewed.error().detail);
  if (!can_enroll || !(is_denied || has_expired)) co_return renewed;
  auto joined = co_await ask_all(false);  // the cluster may also have a new CA by now
  if (joined) co_return joined;
  if (!is_denied) co_return renewed;  // a spent token must not end the retries
  co_return fail(joined.error().code, "{} (renewal failed too: {})", joined.error().detail, renewed.error().detail);
}

struct Joining::Renewal {
  std::function<net::Task<>()> announce_certificate;
  /// The part of its life after which a certificate is renewed. Agents that enrolled together do not renew together.
  double share = 0.6 + Rng(random_seed()).unit() / 15;
  Duration pause = kPauseMin;
  Duration after_failure = kPauseMin;
  MonotonicTime next_comparison{};
};

net::Worker Joining::renewal(std::function<void()> taken) {
  const auto state = std::make_shared<Renewal>();
  state->announce_certificate = net::blocking_step(pool_, std::move(taken));
  return {.name = "agent.certificate",
          .step = [this, state] { return renew_if_due(*state); },
          .pause = [state] { return state->pause; }};
}

net::Task<void> Joining::renew_if_due(Renewal& state) {
  state.pause = kLookEvery;
  KR_CO_TRY(const bool is_new, co_await enroll_as_itself());
  if (is_new) KR_CO_CHECK(co_await state.announce_certificate());
  KR_CO_TRY(const Held held, co_await this->held());
  const WallTime now = system_clock().wall();
  if (!held.is_joined) co_return Result<>();
  if (std::chrono::duration<double>(now - held.from) < (held.until - held.from) * state.share) {
    if (system_clock().monotonic() < state.next_comparison) co_return Result<>();
    state.next_comparison = system_clock().monotonic() + kCompareEvery;
    const auto outdated = co_await is_outdated();
    if (!outdated.value_or(false)) co_return Result<>();
  }
  const auto renewed = co_await renew();
  if (renewed) {
    log::info("agent.certificate_renewed", "label={}", options_.label);
    state.after_failure = kPauseMin;
    co_return co_await state.announce_certificate();
  }
  if (renewed.error().code == Code::kCancelled) co_return renewed;
  log::warn("agent.certificate_not_renewed", "again_in_s={} error=\"{}\"", state.after_failure / 1s,
            renewed.error().detail);
  const Backoff backoff{kPauseMin, held.lives(now) ? kRenewalPauseMax : kPauseMax};
  state.pause = std::exchange(state.after_failure, backoff.next(state.after_failure));
  co_return renewed;
}

std::vector<net::HostPort> nodes_to_join(const config::AgentConfig& config, const std::string& named) {
  std::vector<net::HostPort> nodes;
  const std::uint16_t port = config.node_ports.proxy;
  const auto add = [&nodes, port](const std::string& text, bool has_own_port) {
    const auto parsed = net::parse_host_port(text);
    nodes.push_back(parsed ? net::HostPort{parsed->host, has_own_port ? parsed->port : port}
                           : net::HostPort{std::string(config::without_brackets(text)), port});
  };
  for (const std::string& host : config.build_index.hosts) add(host, true);  // which answers here as well
  for (const auto* hosts : {&config.cluster.hosts, &config.cluster.members})
    for (const std::string& host : *hosts) add(host, false);
  if (!config.cluster.dns.empty()) add(config.cluster.dns, false);
  // Thousands of agents have the same list.
  if (!nodes.empty())
    std::ranges::rotate(nodes, nodes.begin() + static_cast<std::ptrdiff_t>(random_seed() % nodes.size()));
  if (!named.empty()) {
    add(named, true);
    std::ranges::rotate(nodes, nodes.end() - 1);
  }
  KnownNodes(config).append_to(nodes, port, random_seed());
  return nodes;
}

}  // namespace kraken::agent
