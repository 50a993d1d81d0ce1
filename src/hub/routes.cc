#include "src/hub/routes.h"

#include "http/router.h"
#include "src/hub/downloads.h"
#include "src/hub/names.h"
#include "src/hub/revisions.h"
#include "src/registry/answers.h"

namespace kraken::hub {
namespace {

http::Answer not_available(const Request& request, ImportState state) {
  const std::string& name = request.repository.str();
  if (state == ImportState::kNoRepository) return refusal(404, "RepoNotFound", "repository " + name + " not found");
  if (state == ImportState::kGated)
    return refusal(403, "GatedRepo",
                   "the hub denies this cluster access to " + name + "; its token_file needs a token that may read it");
  return refusal(404, "RevisionNotFound", name + " has no revision " + request.revision);
}

class View {
 public:
  explicit View(Deps deps) : deps_(std::move(deps)), revisions_(*deps_.registry.manifests, *deps_.imports) {}

  net::Task<> serve(http::Exchange& exchange) {
    const http::RequestHead& head = exchange.request();
    const Request request = parse_request(head.path).value();
    const auto found = co_await find(head, request);
    if (!found) co_return co_await registry::send(exchange, failure(found.error()));
    if (!found->revision) co_return co_await registry::send(exchange, not_available(request, found->state));
    const Revision& revision = *found->revision;
    note_use(request, revision);

    if (request.kind == Request::Kind::kInfo) co_return co_await registry::send(exchange, info_of(request, revision));
    if (request.kind == Request::Kind::kTree) {
      const std::string recursive = head.query("recursive").value_or("");
      const bool is_recursive = recursive == "1" || http::equal_ignoring_case(recursive, "true");
      co_return co_await registry::send(exchange, tree_of(request, revision, is_recursive));
    }
    const artifact::File* const file = revision.content.find(request.path);
    if (file == nullptr) co_return co_await registry::send(exchange, no_entry(request, revision));
    if (head.method == http::Method::kHead) {
      KR_CO_CHECK(co_await exchange.start(200, file_headers(revision, *file), file->bytes));
      co_return co_await exchange.finish();
    }
    co_return co_await downloads_.send(exchange, file_headers(revision, *file), *file,
                                       [&] { return open(head, request.repository, file->digest); });
  }

 private:
  net::Task<Revisions::Found> find(const http::RequestHead& head, Request request) {
    if (const auto digest = Digest::from_hex(request.revision); digest && deps_.check_content) {
      const auto checked = co_await deps_.check_content(head, *digest);
      if (!checked && checked.error().code == Code::kNotFound) co_return Revisions::Found{ImportState::kNoRevision};
      KR_CO_CHECK(checked);
    }
    KR_CO_TRY(auto found, co_await revisions_.find(request));
    if (!found.revision) co_return found;
    KR_CO_CHECK(deps_.registry.blocks->check(found.revision->manifest));
    if (const artifact::File* const file = found.revision->content.find(request.path))
      KR_CO_CHECK(deps_.registry.blocks->check(file->digest));
    co_return found;
  }

  net::Task<std::unique_ptr<registry::BlobSource>> open(const http::RequestHead& head, Repository repository,
                                                        Digest digest) {
    if (deps_.check_content) KR_CO_CHECK(co_await deps_.check_content(head, digest));
    co_return co_await deps_.registry.reader->open(std::move(repository), digest);
  }

  /// For retention rules.
  void note_use(const Request& request, const Revision& revision) const {
    registry::PullListener* const pulls = deps_.registry.pulls;
    if (pulls == nullptr) return;
    if (Digest::from_hex(request.revision)) return pulls->served(request.repository, revision.manifest);
    pulls->resolved({request.repository, tag_of(request.revision).value()});
  }

  const Deps deps_;
  Revisions revisions_;
  Downloads downloads_;
};

class AdaptedGuard final : public http::Guard {
 public:
  explicit AdaptedGuard(std::shared_ptr<http::Guard> inner) : inner_(std::move(inner)) {}

  net::Task<Verdict> judge(http::RequestHead& head, const http::Way& way, http::Need need) override {
    // Clients send the user's hub token to any endpoint. An agent would relay it to a node.
    if (head.headers.first("Authorization").starts_with("Bearer hf_")) head.headers.remove("Authorization");
    auto judging = inner_->judge(head, way, need);
    return parse_request(head.path) ? with_error_code(std::move(judging)) : std::move(judging);
  }

  bool may(const http::RequestHead& head, http::Verb verb, std::string_view repository) const override {
    return inner_->may(head, verb, repository);
  }

 private:
  static net::Task<Verdict> with_error_code(net::Task<Verdict> judging) {
    KR_CO_TRY(Verdict verdict, co_await std::move(judging));
    if (auto& answer = verdict.refusal; answer && (answer->status == 401 || answer->status == 403)) {
      const auto challenge = answer->headers.get("WWW-Authenticate");
      answer = refusal(answer->status, "GatedRepo", answer->body);
      if (challenge) answer->headers.add("WWW-Authenticate", *challenge);
    }
    co_return verdict;
  }

  const std::shared_ptr<http::Guard> inner_;
};

/// The only capture is the repository, for the guard.
http::PathParser parser_for(std::initializer_list<Request::Kind> wanted) {
  return [kinds = std::vector(wanted)](std::string_view path) -> std::optional<std::vector<std::string>> {
    const auto request = parse_request(path);
    if (!request || std::ranges::count(kinds, request->kind) == 0) return std::nullopt;
    return std::vector{request->repository.str()};
  };
}

}  // namespace

void add_routes(http::Router& router, Deps deps) {
  const auto view = std::make_shared<View>(std::move(deps));
  const http::Handler serve = [view](http::Exchange& exchange) { return view->serve(exchange); };
  const auto need = http::Need::right(http::Verb::kPull);
  router.add(http::Method::kGet, "/<prefix>/api/<type>/<model...>", need,
             parser_for({Request::Kind::kInfo, Request::Kind::kTree}), serve);
  for (const auto method : {http::Method::kGet, http::Method::kHead})
    router.add(method, "/<name...>/resolve/<revision>/<file>", need, parser_for({Request::Kind::kFile}), serve);
}

std::shared_ptr<http::Guard> adapt_guard(std::shared_ptr<http::Guard> guard) {
  return guard ? std::make_shared<AdaptedGuard>(std::move(guard)) : nullptr;
}

}  // namespace kraken::hub
