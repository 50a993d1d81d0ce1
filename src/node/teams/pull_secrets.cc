#include "src/node/teams/pull_secrets.h"

#include <nlohmann/json.hpp>

#include "src/base/rng.h"
#include "src/net/deadline.h"
#include "src/node/access/tokens.h"
#include "storage/backend/registry/secret_check.h"

namespace kraken::teams {
namespace {

using namespace std::chrono_literals;
using access::SecretVerdict;

constexpr Duration kCheckTimeout = 20s;
constexpr Duration kRecheckTimeout = 8s;  // the earlier approval is the fallback
constexpr Duration kRecheckAfter = 1min;  // during an outage
constexpr Duration kRecordTimeout = 1s;

/// Clients choose the text, which must not lead to another repository.
std::string safe_object(const std::string& object) {
  const std::string reference = object.substr(object.find('/') + 1);
  const bool is_manifest = object.starts_with("manifests/");
  if (DigestName::parse(reference) ? is_manifest || object.starts_with("blobs/")
                                   : is_manifest && TagName::parse(reference))
    return object;
  return "tags/list?n=1";
}

/// Empty if the backend cannot be set up.
std::string upstream_of(const backend::Place& place, const Repository& repository) {
  return place.secret_check ? (*place.secret_check)->full_name(place.layout.upstream_name(repository.str())) : "";
}

}  // namespace

PullSecrets::PullSecrets(const backend::Backends* backends, CachedRepositories& cached, const Clock& clock)
    : backends_(backends), cached_(cached), clock_(clock), salt_(32, '\0') {
  random_bytes(std::as_writable_bytes(std::span(salt_)));
  if (backends_ != nullptr) backends_->secrets().on_rejected = std::bind_front(&PullSecrets::forget, this);
  for (const char* result : {"approved", "denied", "missing", "failed"})
    counters_[result] = &metrics::counter("kraken_pull_secret_checks_total",
                                          "Requests for private upstream images, by what became of their pull secret",
                                          {{"result", result}});
}

std::map<std::string, std::uint64_t> PullSecrets::counts() const {
  std::map<std::string, std::uint64_t> all;
  if (!is_on()) return all;
  for (const auto& [result, counter] : counters_) all[result] = static_cast<std::uint64_t>(counter->value());
  return all;
}

const backend::Place* PullSecrets::place_of(const Repository& repository) const {
  return has_passthrough() ? backends_->passthrough_of(repository) : nullptr;
}

std::string PullSecrets::key_of(const std::string& upstream, const std::string& secret,
                                const std::string& object) const {
  return hmac_sha256(salt_, fmt::format("{} {} {}", upstream, object, secret));
}

void PullSecrets::forget(const std::string& upstream, const std::string& secret) {
  judgements_.remove(key_of(upstream, secret));
}

void PullSecrets::note_record(const CachedFrom& record) {
  const auto known = judgements_.find(key_of(record.upstream, ""), clock_.wall());
  if (record.is_private && known && known->verdict.status == 200) forget(record.upstream, "");
}

std::string PullSecrets::why_closed(const Repository& repository) const {
  const auto record = cached_.find(repository.str());
  const backend::Place* const place = place_of(repository);
  const bool is_closed =
      record ? record->is_private &&
                   (place == nullptr || (place->secret_check && upstream_of(*place, repository) != record->upstream))
             : has_passthrough() && repository.str().starts_with(backend::kUpstreamSelector) &&
                   backends_->for_blobs(repository.str()) == nullptr;
  if (!is_closed) return {};
  return fmt::format(
      "{0} may hold private images, and the registry that they came from no longer checks pull secrets for it; "
      "configure "
      "that again, or have an administrator run `kraken cache open {0}`",
      repository);
}

bool PullSecrets::is_private(std::string_view repository) const {
  if (!is_on()) return false;
  const auto name = Repository::parse(repository);
  if (!name) return repository.empty();
  if (!why_closed(*name).empty()) return true;
  const backend::Place* const place = place_of(*name);
  if (place == nullptr) return false;
  const std::string upstream = upstream_of(*place, *name);
  const auto known = judgements_.find(key_of(upstream, ""), clock_.wall());
  if (known && known->fresh_until + 5s > clock_.wall()) return known->verdict.status != 200;  // a request in progress
  const auto record = cached_.find(repository);
  return !record || record->is_private || (!upstream.empty() && record->upstream != upstream);
}

net::Task<> PullSecrets::record_if_missing(Repository repository) {
  const backend::Place* const place = place_of(repository);
  if (place == nullptr || !place->secret_check || cached_.find(repository.str())) co_return Result<>();
  co_return co_await cached_.record(repository, {upstream_of(*place, repository), is_private(repository.str())});
}

net::Task<> PullSecrets::check_public(Repository repository, std::string object) {
  if (std::string why = why_closed(repository); !why.empty())
    co_return std::unexpected(Error{Code::kDenied, std::move(why), Refused::kObject});
  const backend::Place* const place = place_of(repository);
  if (place == nullptr) co_return Result<>();
  KR_CO_TRY(const Judgement known,
            co_await judge_anonymous({*place, repository, upstream_of(*place, repository), safe_object(object), ""}));
  const SecretVerdict& verdict = known.verdict;
  if (verdict.status == 200) co_return Result<>();
  if (verdict.status > 403)
    co_return fail(verdict.status == 404 ? Code::kNotFound : Code::kUnavailable, "{}", verdict.message);
  co_return std::unexpected(Error{
      Code::kDenied, repository.str() + " is private at its upstream; pull it with a pull secret, through an agent",
      Refused::kObject});
}

net::Task<SecretVerdict> PullSecrets::review(access::SecretReview request) {
  const Repository& repository = request.repository;
  if (std::string why = why_closed(repository); !why.empty())
    co_return SecretVerdict{.status = 403, .message = std::move(why)};
  const backend::Place* const place = place_of(repository);
  if (place == nullptr) co_return SecretVerdict{.outage_s = kOutageLasts / 1s};
  Question question{*place, repository, upstream_of(*place, repository), safe_object(request.object), ""};
  KR_CO_TRY(Judgement known, co_await judge_anonymous(question));
  if (known.verdict.status == 200) co_return SecretVerdict{.outage_s = known.verdict.outage_s};
  if (!request.names_upstream) {
    // The client would answer a challenge with the credentials that it has for another host.
    if (known.verdict.status <= 403)
      known.verdict = {
          .status = 403,
          .message = repository.str() +
                     " is private or does not exist; pull private images by their upstream's name, with containerd"};
  } else if (!request.secret.empty()) {
    question.secret = request.secret;
    KR_CO_TRY(known, co_await judge(question));
    if (known.verdict.status == 200) KR_CO_CHECK(co_await cached_.record(repository, {question.upstream, true}));
  }
  const SecretVerdict& verdict = known.verdict;
  const char* const refusal = verdict.status == 503 ? "failed" : question.secret.empty() ? "missing" : "denied";
  counters_.at(verdict.status == 200 ? "approved" : refusal)->add();
  co_return verdict;
}

net::Task<PullSecrets::Judgement> PullSecrets::judge_anonymous(Question question) {
  KR_CO_TRY(Judgement known, co_await judge(question));
  const int status = known.verdict.status;
  const bool is_refused = (status == 401 || status == 403) && known.is_certain;
  const auto record = cached_.find(question.repository.str());
  const bool was_public =
      record && !record->is_private && (question.upstream.empty() || record->upstream == question.upstream);
  // A record that cannot be written now is written with a later request.
  if (!known.is_narrow && (status == 200 || (is_refused && was_public)))
    std::ignore = co_await net::with_deadline(kRecordTimeout,
                                              cached_.record(question.repository, {question.upstream, is_refused}));
  if (status == 200 || is_refused || !was_public) co_return known;
  // The upstream has not taken it back, and no secret is lent for it, so nothing private gets into it.
  known = {{.status = 200, .outage_s = kOutageLasts / 1s}, clock_.wall(), clock_.wall() + kRecheckAfter};
  if (status == 503 || status == 429)
    judgements_.add(key_of(question.upstream, ""), known, known.fresh_until, known.given);
  co_return known;
}

net::Task<PullSecrets::Judgement> PullSecrets::judge(Question question) {
  const backend::Place& place = question.place;
  if (!place.secret_check)
    co_return Judgement{{.status = 503, .message = place.title() + ": " + place.secret_check.error().detail}, {}, {}};
  // Only a manifest approves a secret for the repository: a registry may let it list tags or check blobs, but not pull.
  const std::string key = key_of(question.upstream, question.secret);
  const bool is_manifest = question.object.starts_with("manifests/");
  std::optional<Judgement> known = judgements_.find(key, clock_.wall());
  if (!known || known->fresh_until <= clock_.wall()) {
    std::optional<Digest> manifest;
    if (!is_manifest) manifest = (co_await cached_.any_manifest(question.repository)).value_or(std::nullopt);
    Question by_manifest = question;
    if (manifest) by_manifest.object = "manifests/" + manifest->str();
    known.reset();
    if (is_manifest || manifest) {
      KR_CO_TRY(known, co_await ask(std::move(by_manifest), key));
    }
    const bool is_refused_list =
        known && known->verdict.status / 100 == 4 && !question.secret.empty() && !question.object.starts_with("blobs/");
    if (!is_manifest && (!known || known->verdict.status == 404 || !known->is_certain || is_refused_list)) {
      KR_CO_TRY(known, co_await ask(question, key_of(question.upstream, question.secret, question.object)));
      known->is_narrow = true;
    }
  }
  if (known->verdict.status == 200) (*place.secret_check)->lend(question.upstream, question.secret);
  known->verdict.outage_s = known->is_narrow ? 0 : (known->given + kOutageLasts - clock_.wall()) / 1s;
  co_return *known;
}

net::Task<PullSecrets::Judgement> PullSecrets::ask(Question question, std::string key) {
  if (const auto known = judgements_.find(key, clock_.wall()); known && known->fresh_until > clock_.wall())
    co_return *known;
  const std::string flight = key + question.object;
  co_return co_await checks_.run(flight, ask_upstream(std::move(question), std::move(key)));
}

net::Task<PullSecrets::Judgement> PullSecrets::ask_upstream(Question question, std::string key) {
  const auto& [place, repository, upstream, object, secret] = question;
  auto earlier = judgements_.find(key, clock_.wall());
  const auto record = cached_.find(repository.str());
  const bool has_fallback = earlier || (record && !record->is_private);
  backends_->on_upstream_request(repository.str());
  auto asking = (*place.secret_check)->run(place.layout.upstream_name(repository.str()), object, secret);
  const auto outcome = co_await net::with_deadline(has_fallback ? kRecheckTimeout : kCheckTimeout, std::move(asking));
  if (!outcome && outcome.error().code == Code::kCancelled) co_return std::unexpected(outcome.error());
  const WallTime now = clock_.wall();
  if (earlier && (!outcome || outcome->status == 429)) {
    earlier->fresh_until = now + kRecheckAfter;
    judgements_.add(key, *earlier, earlier->given + kOutageLasts, now);
    co_return *earlier;
  }
  if (!outcome)
    co_return Judgement{
        {.status = 503, .message = place.title() + " cannot check the pull secret: " + outcome.error().detail},
        now,
        now};

  const std::string message = fmt::format("{} returned HTTP {} for {} {} pull secret", place.title(), outcome->status,
                                          repository, secret.empty() ? "without a" : "with this");
  Judgement known{{outcome->status, outcome->challenge, message}, now, now + kApprovalLasts, outcome->is_certain};
  // An expired token could not fetch the layers, so its client must be challenged again.
  if (const auto expiry = access::time_at(access::unverified_claims(secret), "exp"))
    known.fresh_until = std::min(known.fresh_until, *expiry);
  const bool is_kept = outcome->status == 200 || (secret.empty() && outcome->status == 401 && outcome->is_certain);
  if (is_kept || earlier) judgements_.add(key, known, is_kept ? now + kOutageLasts : now, now);
  co_return known;
}

}  // namespace kraken::teams
