#include "src/node/access/founding/exchange.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "config/load.h"
#include "http/rules.h"
#include "src/api/binder.h"
#include "src/api/registry.h"
#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/core/json_text.h"
#include "src/net/file_pool.h"
#include "src/registry/auth/join_client.h"

namespace kraken::access {
namespace {

constexpr std::size_t kClusterTokenBytesMin = 16;
constexpr std::size_t kSeekerBytesMax = 4096;
constexpr const char* kTokensDiffer =
    "cluster.token differs between the two nodes; set the same on all nodes, and restart those that had another";

nlohmann::json offer_as_json(const KeysOffer& offer) {
  nlohmann::json out = nlohmann::json::object();
  out["had_authority"] = offer.had_authority;
  if (offer.keys) {
    out["ca"] = offer.keys->root.certificate;
    out["ca_key"] = offer.keys->root.key;
    out["agents_ca"] = offer.keys->agents.certificate;
    out["agents_ca_key"] = offer.keys->agents.key;
  }
  return out;
}

KeysOffer offer_in(const nlohmann::json& answer) {
  // Only an explicit "no" lets the first node create a CA.
  const auto had = answer.find("had_authority");
  KeysOffer offer{.had_authority = had == answer.end() || !had->is_boolean() || had->get<bool>()};
  if (answer.contains("ca"))
    offer.keys = ClusterKeys{.root = {text_at(answer, "ca"), text_at(answer, "ca_key")},
                             .agents = {text_at(answer, "agents_ca"), text_at(answer, "agents_ca_key")}};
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
  if (is_generated_ && config.cluster.token.size() >= kClusterTokenBytesMin) token_.emplace(config.cluster.token);
}

void KeysExchange::add_routes(http::Router& router) {
  router.add(api::kCredentials.node_authority, [this](http::Exchange& exchange) { return show_authority(exchange); });
  router.add(api::kCredentials.join_node, [this](http::Exchange& exchange) { return offer(exchange); });
}

Result<> KeysExchange::check_takes_part() const {
  if (token_) return {};
  if (!is_generated_)
    return fail(Code::kUnsupported, "{} does not generate its certificates; give all nodes the same `tls` section",
                label_);
  return fail(
      Code::kUnsupported,
      "{} was started without a cluster.token of at least {} characters; set the same on all nodes, and restart it",
      label_, kClusterTokenBytesMin);
}

net::Task<void> KeysExchange::show_authority(http::Exchange& exchange) const {
  KR_CO_CHECK(check_takes_part());
  KR_CO_TRY(const auto root, certificates_->root());
  const nlohmann::json answer{{"authority", root.text}};
  co_return co_await api::reply_json(exchange, answer.dump());
}

net::Task<void> KeysExchange::offer(http::Exchange& exchange) {
  KR_CO_CHECK(check_takes_part());
  const http::RequestHead& head = exchange.request();
  KR_CO_TRY(const std::string text, co_await exchange.read_all(kSeekerBytesMax));
  const auto body = nlohmann::json::parse(text, nullptr, false);
  if (!body.is_object() || !head.way.has_tls)
    co_return fail(Code::kInvalidArgument, "the request must be a JSON object, sent over TLS");
  KR_CO_TRY(const auto root, certificates_->root());
  const std::string seeker = text_at(body, "label");
  const std::string request = seeker + "\n" + text_at(body, "nonce");

  const MonotonicTime now = system_clock().monotonic();
  if (const auto wait = guesses_.wait(head.remote_address, seeker, now); wait > wait.zero())
    co_return fail(Code::kOverloaded, "too many attempts with a wrong cluster.token from {}; try again in {} s",
                   head.remote_address, wait.count());
  if (!equal_secrets(text_at(body, "proof"), token_->proof(SharedSecret::Side::kSeeker, root.fingerprint, request))) {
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
  nlohmann::json answer = offer_as_json(own);
  answer["label"] = label_;
  answer["founder"] = founder_;
  answer["proof"] = token_->proof(SharedSecret::Side::kHolder, root.fingerprint, request);
  co_return co_await api::reply_json(exchange, answer.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
}

net::Task<KeysOffer> KeysExchange::ask(net::HostPort node, std::string label) const {
  KR_CO_CHECK(check_takes_part());
  KR_CO_TRY(const ShownAuthority shown, co_await ask_for_authority(pool_, node, api::kCredentials.node_authority));
  const std::string nonce = random_hex(16);
  const std::string request = label_ + "\n" + nonce;
  const nlohmann::json body{{"label", label_},
                            {"nonce", nonce},
                            {"proof", token_->proof(SharedSecret::Side::kSeeker, shown.fingerprint, request)}};
  KR_CO_TRY(const nlohmann::json answer,
            co_await ask_to_join(pool_, node, api::kCredentials.join_node, shown.tls, body.dump()));
  if (!equal_secrets(text_at(answer, "proof"), token_->proof(SharedSecret::Side::kHolder, shown.fingerprint, request)))
    co_return fail(Code::kDenied, "{} did not prove that it has cluster.token", shown.server);
  if (const std::string found = text_at(answer, "label"); found != label)
    co_return fail(Code::kDenied, "{} is {}; check the addresses in the hashstate", shown.server, found);
  // Or each of the two could create a CA.
  if (const std::string founder = text_at(answer, "founder"); !answer.contains("ca") && founder != founder_)
    co_return fail(Code::kInvalidArgument, "its first label is {}, not {}; give all nodes the same hashstate", founder,
                   founder_);
  co_return offer_in(answer);
}

}  // namespace kraken::access
