#include "tools/client/registry.h"

#include "src/core/manifest.h"

namespace kraken::client {
namespace {

net::Task<int> status_of_greeting(backend::RegistryClient& client) {
  KR_CO_TRY(const auto response, co_await client.greet());
  co_return response.status;
}

}  // namespace

Result<std::unique_ptr<Registry>> Registry::connect(const Target& target, Repository repository,
                                                    const Credentials& credentials, Duration timeout) {
  std::unique_ptr<Registry> registry(new Registry(target, std::move(repository), timeout, credentials.host_tls));
  if (const auto found = registry->find_way(credentials); !found) return std::unexpected(target.explain(found.error()));
  return registry;
}

Result<> Registry::find_way(const Credentials& credentials) {
  if (credentials.login_tls) {
    Result<> greeted;
    if (credentials.is_login_for_host) {
      greeted = greet_or_balancer(credentials.login_tls, credentials.login);
    } else if (const auto status = greet(credentials.login_tls, credentials.login); !status) {
      greeted = std::unexpected(status.error());
    }
    if (greeted) return {};
    // kDenied: not a node. It may be an agent on the same host.
    const bool has_other_way = greeted.error().code == Code::kDenied
                                   ? credentials.servers == net::Servers::kNamedOrAgents
                                   : credentials.is_login_local && target_.may_fall_back();
    if (!has_other_way) return greeted;
  }
  const Login login = credentials.is_login_local ? credentials.login : Login();
  const auto greeted = greet_or_balancer(credentials.tls, login);
  if (greeted || greeted.error().code == Code::kDenied || !credentials.tls || !target_.may_fall_back()) return greeted;
  KR_CHECK(greet(nullptr, login));
  return {};
}

Result<> Registry::greet_or_balancer(const Tls& tls, const Login& login) {
  const auto status = greet(tls, login);
  // A server with TLS refuses plain HTTP with any status, or closes the connection.
  const bool may_help = status ? !tls && *status != 200 && *status != 401
                        : tls  ? target_.may_be_balancer(status.error())
                               : status.error().code != Code::kDeadlineExceeded;
  if (may_help && host_tls_ && target_.scheme != Scheme::kHttp) {
    const auto secured = greet(host_tls_, login);
    if (secured) return {};
    if (!status && !tls && secured.error().code == Code::kDenied) return std::unexpected(secured.error());
    use(tls, login);
  }
  KR_CHECK(status);
  return {};
}

Result<int> Registry::greet(const Tls& tls, const Login& login) {
  use(tls, login);
  return run(status_of_greeting(*client_));
}

void Registry::use(const Tls& tls, const Login& login) {
  client_.emplace(http_, pool_,
                  backend::RegistryClient::Options{.address = {tls ? "https" : "http", target_.host, target_.port, "/"},
                                                   .tls = tls,
                                                   .credentials = {.fixed = login},
                                                   .elsewhere = {.tls = host_tls_}});
}

std::string Registry::name() const {
  const http::Url& address = client_->options().address;
  return fmt::format("{}:{}/{}", address.host, address.port, repository_);
}

http::ClientRequest Registry::request(http::Method method, const std::string& path) const {
  http::ClientRequest out;
  out.method = method;
  out.target = path.starts_with('/') ? path : fmt::format("/v2/{}/{}", repository_, path);
  // Behind a proxy, a registry may not know the address that its clients use.
  if (const auto url = http::parse_url(path)) out.target = url->target;
  out.timeout = timeout_;
  out.headers = headers_;
  // Nodes take the password itself, which saves a token for each scope.
  if (const auto& login = client_->options().credentials.fixed; !login.empty())
    out.headers.set("Authorization", login.basic());
  return out;
}

net::Task<http::ClientResponse> Registry::send(http::ClientRequest request, std::string what) {
  // A wrong password in many requests at once would get the user locked out.
  if (!first_result_ && !client_->options().credentials.fixed.password.empty()) {
    KR_CO_TRY(const auto turn, co_await first_turn_.acquire(timeout_));
    if (!first_result_) {
      auto response = co_await exchange(std::move(request), std::move(what));
      first_result_.emplace();
      if (!response && response.error().refused == Refused::kLogin) {
        response.error().detail += "; if the saved login is outdated, log in again";
        first_result_ = std::unexpected(response.error());
      }
      co_return response;
    }
  }
  if (first_result_) KR_CO_CHECK(*first_result_);
  co_return co_await exchange(std::move(request), std::move(what));
}

net::Task<http::ClientResponse> Registry::exchange(http::ClientRequest request, std::string what) {
  if (const Login& login = client_->options().credentials.fixed; login.empty() && !login.password.empty())
    request.headers.set("Authorization", "Bearer " + login.password);
  auto response = co_await client_->send(std::move(request), repository_.str());
  // The token server has refused.
  if (!response && response.error().code == Code::kDenied && response.error().is_refusal())
    response.error().refused = Refused::kLogin;
  if (!response) co_return std::unexpected(response.error().within(what));
  if (response->status / 100 == 2) co_return response;
  const auto body = co_await response->read_all(kManifestBytesMax);
  Error error = error_of(response->status, body.value_or(""), what);
  if (response->status == 401) error.refused = Refused::kLogin;
  co_return std::unexpected(std::move(error));
}

net::Task<std::string> Registry::call(http::ClientRequest request, std::string what) {
  KR_CO_TRY(auto response, co_await send(std::move(request), std::move(what)));
  co_return co_await response.read_all(kManifestBytesMax);
}

backend::UploadSession Registry::upload_session(std::string what, std::string location) {
  const auto send_step = [this, what = std::move(what)](http::ClientRequest step) {
    http::ClientRequest out = request(step.method, step.target);
    for (const http::Header& line : step.headers.all()) out.headers.set(line.name, line.value);
    out.body = std::move(step.body);
    return send(std::move(out), step.method == http::Method::kPost ? "start of an upload" : what);
  };
  if (location.empty()) location = fmt::format("/v2/{}/blobs/uploads/", repository_);
  return {send_step, client_->options().address, std::move(location)};
}

net::Task<> Registry::put_blob(std::string content) {
  const Digest digest = Digest::of(content);
  backend::UploadSession session = upload_session("blob " + digest.str());
  KR_CO_CHECK(co_await session.start(digest));
  co_return co_await session.finish(digest, std::move(content));
}

net::Task<std::string> Registry::get_manifest(std::string reference) {
  http::ClientRequest get = request(http::Method::kGet, "manifests/" + reference);
  get.headers.set("Accept", backend::accepting_manifests().get("Accept").value());
  KR_CO_TRY(std::string body, co_await call(std::move(get), repository_.str() + ":" + reference));
  if (const std::string digest = Digest::of(body).str(); reference.starts_with("sha256:") && digest != reference)
    co_return fail(Code::kDigestMismatch, "manifest digest mismatch: got {}, expected {}", digest, reference);
  co_return body;
}

net::Task<std::optional<std::string>> Registry::find_manifest(std::string tag) {
  http::ClientRequest head = request(http::Method::kHead, "manifests/" + tag);
  head.headers.set("Accept", backend::accepting_manifests().get("Accept").value());
  const auto found = co_await call(std::move(head), repository_.str() + ":" + tag);
  if (!found && found.error().code == Code::kNotFound) co_return std::nullopt;
  KR_CO_CHECK(found);
  KR_CO_TRY(std::string body, co_await get_manifest(std::move(tag)));
  co_return body;
}

net::Task<> Registry::put_manifest(std::string reference, std::string media_type, std::string body) {
  const std::string what = "manifest " + Digest::of(body).str();
  http::ClientRequest put = request(http::Method::kPut, "manifests/" + reference);
  put.headers.set("Content-Type", std::move(media_type));
  put.body = std::move(body);
  KR_CO_CHECK(co_await call(std::move(put), what));
  co_return Result<>();
}

}  // namespace kraken::client
