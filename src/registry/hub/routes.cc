#include "src/registry/hub/routes.h"

#include "http/router.h"
#include "src/api/registry.h"
#include "src/net/deadline.h"
#include "src/registry/hub/downloads.h"
#include "src/registry/hub/names.h"
#include "src/registry/hub/revisions.h"
#include "src/registry/oci/answers.h"
#include "src/registry/oci/pull_report.h"

namespace kraken::hub {
namespace {

constexpr std::size_t kFormBytesMax = 1 << 20;
constexpr std::size_t kReadmeBytesMax = 1 << 20;
constexpr std::uint64_t kRawBytesMax = 10'000'000;  // the hub requires LFS above it
constexpr Duration kDescriptionTimeout = std::chrono::seconds(4);

net::Task<> serve_unsupported(http::Exchange& exchange) {
  return registry::send(exchange,
                        refusal(501, "",
                                "Kraken serves only downloads of models, data sets and kernels; for search, history, "
                                "accounts, Spaces and uploads, unset HF_ENDPOINT"));
}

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
  explicit View(Deps deps) : deps_(std::move(deps)), revisions_(store_, *deps_.imports, *deps_.pool) {}

  net::Task<> serve(http::Exchange& exchange) {
    const Request request = parse_request(exchange.request().path).value();
    const auto permit = content::Permit::for_request(exchange.request(), request.repository);
    if (!permit) co_return co_await registry::send(exchange, failure(permit.error()));
    if (request.kind == Request::Kind::kOwner) co_return co_await serve_owner(exchange, request);
    const auto found = co_await find(exchange.request(), *permit, request);
    if (!found) co_return co_await registry::send(exchange, failure(found.error()));
    const bool is_auth_check = request.kind == Request::Kind::kAuthCheck;
    if (is_auth_check && (found->revision || found->state == ImportState::kNoRevision))
      co_return co_await exchange.reply(200, {}, "OK");
    if (!found->revision) co_return co_await registry::send(exchange, not_available(request, found->state));
    note_use(exchange.request(), request, *found->revision);
    if (is_for_file(request)) co_return co_await serve_file(exchange, *permit, request, *found);
    auto answer = co_await api_response(exchange, *permit, request, *found->revision);
    if (answer && found->stale) registry::add_stale_headers(answer->headers, *found->stale);
    http::Answer response = answer ? *std::move(answer) : failure(answer.error());
    co_return co_await registry::send(exchange, std::move(response));
  }

 private:
  static bool is_for_file(const Request& request) {
    return request.kind == Request::Kind::kFile || request.kind == Request::Kind::kRaw;
  }

  /// Clients run a kernel's code on the strength of this, so only the hub's own word is passed on.
  net::Task<> serve_owner(http::Exchange& exchange, const Request& request) {
    const QualifiedTag name{request.repository, tag_of(kOverview).value()};
    const auto described = co_await net::with_deadline(kDescriptionTimeout, deps_.imports->hub_description(name));
    http::Answer answer{200, {{"Content-Type", "application/json"}}, described.value_or("{}")};
    if (answer.body == "{}")
      answer = refusal(503, "", "no hub has described the organization " + request.id + "; check its name, or retry");
    co_return co_await registry::send(exchange, std::move(answer));
  }

  net::Task<Revisions::Found> find(const http::RequestHead& head, const content::Permit& permit, Request request) {
    if (const auto digest = Digest::from_hex(request.revision); digest && deps_.check_content) {
      const auto checked = co_await deps_.check_content(head, *digest);
      if (!checked && checked.error().code == Code::kNotFound) co_return Revisions::Found{ImportState::kNoRevision};
      KR_CO_CHECK(checked);
    }
    const std::string file_request =
        is_for_file(request) ? fmt::format("{} {} {}", head.method_name, head.path, head.headers.first("Range")) : "";
    KR_CO_TRY(auto found, co_await revisions_.find(permit, request, file_request));
    if (!found.revision) co_return found;
    KR_CO_CHECK(store_.check(permit, found.revision->manifest));
    const artifact::File* const file = found.revision->content->find(request.path);
    if (file == nullptr || !found.revision->is_listing || !is_for_file(request)) co_return found;
    note_use(head, request, *found.revision);
    KR_CO_TRY(auto of_file, co_await revisions_.find_file(permit, request, *found.revision, *file));
    if (of_file.revision) KR_CO_CHECK(store_.check(permit, of_file.revision->manifest));
    registry::add_staleness(of_file.stale, found.stale);
    co_return of_file;
  }

  /// Long lists are formatted off the loop.
  net::Task<http::Answer> api_response(http::Exchange& exchange, const content::Permit& permit, const Request& request,
                                       const Revision& revision) {
    std::string input;
    if (request.kind == Request::Kind::kPaths) {
      KR_CO_TRY(input, co_await exchange.read_all(kFormBytesMax));
    } else if (request.kind != Request::Kind::kTree) {
      input = (co_await describe(permit, request, revision)).value_or("{}");
    }
    const std::string recursive = exchange.request().query("recursive").value_or("");
    co_return co_await deps_.pool->run([&]() -> Result<http::Answer> {
      if (request.kind == Request::Kind::kPaths) return paths_of(revision, input);
      if (request.kind == Request::Kind::kRefs) return refs_of(revision, input);
      if (request.kind == Request::Kind::kInfo) return info_of(request, revision, input);
      return tree_of(request, revision, recursive == "1" || http::equal_ignoring_case(recursive, "true"));
    });
  }

  /// From the hub, or else from the model's card.
  net::Task<std::string> describe(const content::Permit& permit, const Request& request, const Revision& revision) {
    const bool is_refs = request.kind == Request::Kind::kRefs;
    if (!revision.content->hub_id.empty()) {
      const QualifiedTag name{request.repository, tag_of(is_refs ? "refs" : revision.commit).value()};
      const auto described = co_await net::with_deadline(kDescriptionTimeout, deps_.imports->hub_description(name));
      if (described.value_or("{}") != "{}") co_return described;
    }
    const artifact::File* const card = revision.content->find("README.md");
    if (is_refs || revision.is_listing || card == nullptr || card->bytes > kReadmeBytesMax) co_return "{}";
    auto read = store_.read(permit, card->digest, kReadmeBytesMax);
    KR_CO_TRY(const std::string text, co_await net::with_deadline(kDescriptionTimeout, std::move(read)));
    co_return co_await deps_.pool->run([&text]() -> Result<std::string> { return describe_card(text); });
  }

  net::Task<> serve_file(http::Exchange& exchange, const content::Permit& permit, const Request& request,
                         const Revisions::Found& found) {
    const Revision& revision = *found.revision;
    const http::RequestHead& head = exchange.request();
    const artifact::File* const file = revision.content->find(request.path);
    if (file == nullptr) co_return co_await registry::send(exchange, no_entry(request, revision));
    if (const auto allowed = store_.check(permit, file->digest); !allowed)
      co_return co_await registry::send(exchange, failure(allowed.error()));
    http::Headers headers = file_headers(revision, *file);
    if (found.stale) registry::add_stale_headers(headers, *found.stale);
    if (request.kind == Request::Kind::kRaw && (file->bytes > kRawBytesMax || artifact::is_weight(file->path)))
      co_return co_await exchange.reply(200, std::move(headers), lfs_pointer(*file));
    if (head.method == http::Method::kHead) {
      KR_CO_CHECK(co_await exchange.start(200, std::move(headers), file->bytes));
      co_return co_await exchange.finish();
    }
    FileSource source{*file, [&] { return open(head, permit, file->digest); }};
    if (deps_.is_cached && !deps_.is_cached(file->digest))
      source.peek = [&](http::Range range) { return deps_.imports->excerpt(permit, file->digest, range); };
    if (!revision.content->hub_id.empty()) source.unverified = deps_.unverified.get();
    co_return co_await send_file(exchange, std::move(headers), std::move(source));
  }

  net::Task<content::SourcePtr> open(const http::RequestHead& head, content::Permit permit, Digest digest) {
    if (deps_.check_content) KR_CO_CHECK(co_await deps_.check_content(head, digest));
    co_return co_await store_.open(std::move(permit), digest);
  }

  /// For retention rules, cache expiry and the record of pulls.
  void note_use(const http::RequestHead& head, const Request& request, const Revision& revision) const {
    registry::PullListener* const pulls = deps_.registry.pulls;
    if (pulls == nullptr) return;
    Pull pull{.repository = request.repository,
              .tag = std::nullopt,
              .digest = revision.manifest,
              .request = registry::puller_of(head)};
    pulls->checked(pull);
    if (!revision.content->hub_part.empty() || request.revision == revision.commit) return;
    pull.tag = tag_of(request.revision).value();
    pulls->checked(pull);
  }

  const Deps deps_;
  const content::Store& store_ = *deps_.registry.store;
  Revisions revisions_;
};

/// The only capture is the repository, for the rules.
http::PathParser parser_for(std::initializer_list<Request::Kind> wanted) {
  return [kinds = std::vector(wanted)](std::string_view path) -> std::optional<std::vector<std::string>> {
    const auto request = parse_request(path);
    if (!request || !std::ranges::contains(kinds, request->kind)) return std::nullopt;
    return std::vector{request->repository.str()};
  };
}

}  // namespace

void add_routes(http::Router& router, Deps deps) {
  const auto view = std::make_shared<View>(std::move(deps));
  const http::Handler serve = [view](http::Exchange& exchange) { return view->serve(exchange); };
  using enum Request::Kind;
  router.add(api::kModels.info, serve, parser_for({kInfo, kTree, kRefs, kAuthCheck, kOwner}));
  router.add(api::kModels.paths, serve, parser_for({kPaths}));
  router.add(api::kModels.file, serve, parser_for({kFile}));
  router.add(api::kModels.raw, serve, parser_for({kRaw}));
  router.add(api::kModels.unsupported, serve_unsupported, parser_for({kUnsupported}));
}

}  // namespace kraken::hub
