#include "src/node/access/review_routes.h"

#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/net/deadline.h"
#include "src/node/access/token_route.h"
#include "src/registry/auth/review.h"
#include "src/registry/auth/trust_list.h"

namespace kraken::access {
namespace {

struct ReviewDeps {
  Gate& gate;
  const net::Certificates& certificates;
  IsPublic is_public;
};

/// The agent's own CAs and revocations may be out of date, so the client's certificate is verified again.
http::Way way_of(const Review& review, const net::Certificates& certificates) {
  const net::PemFile pem{.path = "the client's certificate", .text = review.certificate};
  const auto chain = net::read_certificates(pem);
  if (!chain || certificates.trust().is_revoked(*chain) ||
      !net::why_not_trusted(pem, certificates.files().authorities, false, system_clock().wall()).empty())
    return {.is_secure = review.head.way.is_secure};
  return {.is_secure = true, .is_certified = true, .identity = chain->front().identity};
}

net::Task<bool> reads_public_upstream(const Review& review, const IsPublic& is_public) {
  constexpr Duration kWaitMax = std::chrono::seconds(2);
  const http::Need& need = review.head.route.need;
  if (!review.is_local || need.who != http::Need::Who::kRight || need.verb > http::Verb::kPull) co_return false;
  const auto repository = Repository::parse(review.head.repository);
  if (!repository) co_return false;
  co_return co_await net::with_deadline(kWaitMax, is_public(*repository));
}

net::Task<ReviewResult> evaluate(Review review, std::string agent, Gate& gate, const net::Certificates& certificates) {
  http::RequestHead& head = review.head;
  ReviewResult result;
  if (head.route.need == http::Need::nothing()) {  // the only public route that an agent cannot serve is /token
    KR_CO_TRY(result.response, co_await issue_token(gate, head, std::move(review.form), std::move(agent)));
    co_return result;
  }
  head.way = way_of(review, certificates);
  const Source source{head.remote_address, std::move(agent)};
  KR_CO_TRY(result.response, co_await gate.judge(head, source));
  const int status = result.response ? result.response->status : 0;
  if (head.audit) KR_CO_CHECK(co_await head.audit->finish(status, {}));
  if (!result.response && head.route.action == api::kListRepositories) {
    KR_CO_TRY(result.listable, co_await gate.listable(head, source));
  }
  co_return result;
}

net::Task<api::AccessVerdict> answer_review(const ReviewDeps& deps, const http::RequestHead& head,
                                            api::AccessReview message) {
  Review review = Review::of(std::move(message));
  review.head.trace_id = head.trace_id;
  std::string agent(head.headers.first(kSubjectHeader));
  const auto reads_public = co_await reads_public_upstream(review, deps.is_public);
  ReviewResult result;
  if (!reads_public.value_or(false)) {
    KR_CO_TRY(result, co_await evaluate(std::move(review), std::move(agent), deps.gate, deps.certificates));
  }
  if (result.response && !reads_public)
    co_return fail(Code::kUnavailable, "cannot find out whether the repository is public: {}",
                   reads_public.error().detail);
  co_return result.message();
}

class TrustRoutes {
 public:
  explicit TrustRoutes(const net::Trust& trust) : trust_(trust) {}

  api::VerbatimJson poll(const std::string& known_version) {
    constexpr std::size_t kWholeBytesMax = 8192;
    const auto list = current();
    if (known_version == list->version()) return {};
    return {list->text().size() > kWholeBytesMax ? std::string(TrustList::kAskForChanges) : list->text()};
  }

  Result<api::VerbatimJson> changes(const std::string& checksums) {
    KR_TRY(std::string body, current()->changes_for(checksums));
    return api::VerbatimJson{std::move(body)};
  }

 private:
  std::shared_ptr<const TrustList> current() {
    const std::scoped_lock lock(mutex_);
    if (const std::uint64_t generation = trust_.generation(); std::exchange(generation_, generation) != generation)
      list_ = std::make_shared<const TrustList>(TrustUpdate{trust_.revocations(), trust_.nodes()});
    return list_;
  }

  const net::Trust& trust_;
  std::mutex mutex_;
  std::uint64_t generation_ = 0;
  std::shared_ptr<const TrustList> list_;
};

}  // namespace

void add_review_routes(http::Router& router, Gate& gate, const net::Certificates& certificates, IsPublic is_public) {
  api::Binder(router, ReviewDeps{gate, certificates, std::move(is_public)})(api::kTracker.review, answer_review);
  const api::Binder serve(router, std::make_shared<TrustRoutes>(certificates.trust()));
  serve(api::kTracker.trust, &TrustRoutes::poll);
  serve(api::kTracker.trust_changes, &TrustRoutes::changes);
}

}  // namespace kraken::access
