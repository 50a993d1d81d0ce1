#include "src/node/access/founding/exchange.h"

#include <utility>

#include "config/exposure.h"
#include "config/load.h"
#include "http/rules.h"
#include "src/api/binder.h"
#include "src/api/registry.h"
#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/net/file_pool.h"
#include "src/registry/auth/join_client.h"

namespace kraken::access {
namespace {

constexpr const char* kTokensDiffer =
    "cluster.token differs between the two nodes; set the same on all nodes, and restart those that had another";

void add_offer(api::NodeKeys& answer, const KeysOffer& offer) {
  answer.had_authority = offer.had_authority;
  if (!offer.keys) return;
  answer.ca = offer.keys->root.certificate;
  answer.ca_key = offer.keys->root.key;
  answer.agents_ca = offer.keys->agents.certificate;
  answer.agents_ca_key = offer.keys->agents.key;
}

KeysOffer offer_in(const api::NodeKeys& answer) {
  KeysOffer offer{.had_authority = answer.had_authority};
  if (answer.ca)
    offer.keys = ClusterKeys{.root = {*answer.ca, answer.ca_key}, .agents = {answer.agents_ca, answer.agents_ca_key}};
  return offer;
}

Result<KeysOffer> offer_of(const TlsDirectory& directory) {
  KeysOffer offer;
  if (auto keys = directory.read()) offer.keys = *std::move(keys);
  KR_TRY(offer.had_authority, directory.had_authority());
  return offer;
}

std::string founder_in(const config::NodeConfig& config) {
  const auto all = config::members(config);
  return all ? all->front().label : "";
}

}  // namespace

KeysExchange::KeysExchange(const config::NodeConfig& config, std::string label,
                           std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool)
    : label_(std::move(label)),
      founder_(founder_in(config)),
      is_generated_(config.tls.is_generated),
      directory_(config),
      certificates_(std::move(certificates)),
      pool_(pool) {
  if (is_generated_ && config.cluster.token.size() >= config::kClusterTokenBytesMin)
    token_.emplace(config.cluster.token);
}

void KeysExchange::add_routes(http::Router& router) {
  const api::Binder serve(router, this);
  serve(api::kCredentials.node_authority, &KeysExchange::show_authority);
  serve(api::kCredentials.join_node, &KeysExchange::offer);
}

Result<> KeysExchange::check_takes_part() const {
  if (token_) return {};
  if (!is_generated_)
    return fail(Code::kUnsupported, "{} does not generate its certificates; give all nodes the same `tls` section",
                label_);
  return fail(
      Code::kUnsupported,
      "{} was started without a cluster.token of at least {} characters; set the same on all nodes, and restart it",
      label_, config::kClusterTokenBytesMin);
}

Result<api::Authority> KeysExchange::show_authority() const {
  KR_CHECK(check_takes_part());
  KR_TRY(const auto root, certificates_->root());
  return api::Authority{.authority = root.text};
}

net::Task<api::NodeKeys> KeysExchange::offer(const http::RequestHead& head, api::NodeJoin body) {
  KR_CO_CHECK(check_takes_part());
  if (!head.way.has_tls) co_return fail(Code::kInvalidArgument, "the request must be a JSON object, sent over TLS");
  KR_CO_TRY(const auto root, certificates_->root());
  const std::string& seeker = body.label;
  const std::string request = seeker + "\n" + body.nonce;

  const MonotonicTime now = system_clock().monotonic();
  if (const auto wait = guesses_.wait(head.remote_address, seeker, now); wait > wait.zero())
    co_return fail(Code::kOverloaded, "too many attempts with a wrong cluster.token from {}; try again in {} s",
                   head.remote_address, wait.count());
  if (!equal_secrets(body.proof, token_->proof(SharedSecret::Side::kSeeker, root.fingerprint, request))) {
    guesses_.was_wrong(head.remote_address, seeker, now);
    log::warn("node.refused", "address={} label={:.64} error=\"{}\"", head.remote_address, seeker, kTokensDiffer);
    co_return fail(Code::kDenied, "{}", kTokensDiffer);
  }
  guesses_.was_right(head.remote_address, seeker);

  const auto read = [this] { return offer_of(directory_); };
  KR_CO_TRY(const KeysOffer own, co_await pool_.run(read));
  if (head.audit) {
    head.audit->note("who", "node:" + seeker);
    head.audit->note("by", "cluster.token");
    KR_CO_CHECK(co_await head.audit->begin());
  }
  if (own.keys) log::info("tls.authority_given", "address={} label={:.64}", head.remote_address, seeker);
  api::NodeKeys answer{.label = label_,
                       .founder = founder_,
                       .proof = token_->proof(SharedSecret::Side::kHolder, root.fingerprint, request)};
  add_offer(answer, own);
  co_return answer;
}

net::Task<KeysOffer> KeysExchange::ask(net::HostPort node, std::string label) const {
  KR_CO_CHECK(check_takes_part());
  KR_CO_TRY(const ShownAuthority shown, co_await ask_for_authority(pool_, node, api::kCredentials.node_authority));
  const std::string nonce = random_hex(16);
  const std::string request = label_ + "\n" + nonce;
  const api::NodeJoin body{label_, nonce, token_->proof(SharedSecret::Side::kSeeker, shown.fingerprint, request)};
  KR_CO_TRY(const auto answer, co_await ask_to_join(pool_, node, api::kCredentials.join_node({}, body), shown.tls));
  if (!equal_secrets(answer.proof, token_->proof(SharedSecret::Side::kHolder, shown.fingerprint, request)))
    co_return fail(Code::kDenied, "{} did not prove that it has cluster.token", shown.server);
  if (answer.label != label)
    co_return fail(Code::kDenied, "{} is {}; check the addresses in the hashstate", shown.server, answer.label);
  // Or each of the two could create a CA.
  if (!answer.ca && answer.founder != founder_)
    co_return fail(Code::kInvalidArgument, "its first label is {}, not {}; give all nodes the same hashstate",
                   answer.founder, founder_);
  co_return offer_in(answer);
}

}  // namespace kraken::access
