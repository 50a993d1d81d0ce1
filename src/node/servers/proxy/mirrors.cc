#include "src/node/servers/proxy/mirrors.h"

#include "config/host.h"
#include "config/registry_name.h"
#include "http/request_info.h"
#include "http/router.h"
#include "src/api/binder.h"
#include "src/api/messages/common.h"
#include "src/api/teams.h"
#include "src/api/uber.h"
#include "src/registry/oci/mirror_request.h"

namespace kraken::proxy {
namespace {

bool adds_content(const http::Operation& operation) {
  using enum http::Action;
  return http::Actions(kStartUpload, kContinueUpload, kPutManifest, kSetTag).has(operation.route.action) &&
         !operation.is_read() && operation.method != http::Method::kDelete && Repository::parse(operation.repository);
}

/// The header means nothing for a name that stands for no upstream's repository.
bool asks_to_load(const backend::Backends& backends, const http::Operation& operation, const Repository& repository) {
  const std::string_view host = operation.headers.first(registry::kLoadHeader);
  if (host.empty() || operation.route.api != http::Api::kOci) return false;
  return !backends.check_writable(repository) ||
         backends.mirror_of(host, repository).value_or(std::nullopt) == repository;
}

net::Task<http::Refusal> refuse_upstream_name(const backend::Backends* backends, http::Operation& operation) {
  KR_CO_TRY(const Repository repository, Repository::parse(operation.repository));
  if (!asks_to_load(*backends, operation, repository)) {
    KR_CO_CHECK(backends->check_writable(repository));
    co_return std::nullopt;
  }
  if (!http::may(operation, http::Verb::kAdmin, http::kEveryRepository))
    co_return fail(Code::kDenied,
                   "{} stands for a repository of an upstream, so only the cluster's administrator can load an image "
                   "there; otherwise push it under another name",
                   repository);
  operation.is_load = true;
  co_return std::nullopt;
}

}  // namespace

Mirrors::Mirrors(backend::Backends& backends, const config::NodeConfig& config,
                 std::function<std::vector<std::string>()> own_hosts)
    : backends_(backends), ports_(config.proxy), own_hosts_(std::move(own_hosts)), settings_(config.registry) {}

void Mirrors::reload(config::NodeConfig::Registry settings) {
  const std::scoped_lock changing(changing_);
  settings.mirrors = settings_.mirrors;
  take(std::move(settings));
}

void Mirrors::set_mirrors(const policy::Snapshot& snapshot) {
  const std::scoped_lock changing(changing_);
  config::NodeConfig::Registry settings = settings_;
  settings.mirrors.clear();
  for (const policy::EntryPtr& entry : snapshot.all<config::Mirror>())
    if (entry->problem.empty()) settings.mirrors.push_back(entry->as<config::Mirror>());
  take(std::move(settings));
}

void Mirrors::take(config::NodeConfig::Registry settings) {
  const std::set<std::string> own = own_names(settings);
  config::NodeConfig::Registry others = settings;
  std::erase_if(others.mirrors,
                [&own](const config::Mirror& mirror) { return own.contains(config::canonical_host(mirror.host)); });
  // An agent that hears of a registry asks for its images at once.
  backends_.set_mirrors(others);
  const std::scoped_lock lock(mutex_);
  settings_ = std::move(settings);
}

std::set<std::string> Mirrors::own_names(const config::NodeConfig::Registry& settings) const {
  std::set<std::string> names;
  for (const std::string& name : settings.names) names.insert(config::canonical_host(name));
  for (const std::string& host : own_hosts_()) {
    if (host == "localhost" || host == config::kNodesName || host.contains('*')) continue;
    for (const std::uint16_t port : {ports_.port, ports_.balanced_port})
      if (port != 0) names.insert(config::canonical_host(config::host_with_port(host, port)));
  }
  return names;
}

bool Mirrors::rejects_unknown() const {
  return !settings_.names.empty() || !settings_.mirrors.empty() || !backends_.upstream_hosts().empty();
}

http::Rule Mirrors::push_rule() const { return {adds_content, std::bind_front(refuse_upstream_name, &backends_)}; }

net::Task<std::optional<Repository>> Mirrors::find(std::string host, Repository repository) {
  KR_CO_TRY(auto local, backends_.mirror_of(host, repository));
  if (local) co_return local;
  const std::scoped_lock lock(mutex_);
  if (rejects_unknown() && !own_names(settings_).contains(config::canonical_host(host)))
    co_return fail(Code::kNotFound,
                   "`ns` names neither this cluster (registry.names) nor one of its upstream registries");
  co_return std::nullopt;
}

std::string Mirrors::stored_name(const std::string& name) const {
  const std::size_t slash = name.find('/');
  if (slash == std::string::npos) return name;
  const std::string host = config::canonical_host(name.substr(0, slash));
  std::string rest = name.substr(slash + 1);
  std::string sample = rest.substr(0, rest.find_first_of(":@"));
  if (host == config::canonical_host("docker.io") && sample.find_first_of("/*") == std::string::npos) {
    rest.insert(0, "library/");
    sample.insert(0, "library/");
  }
  std::ranges::replace(sample, '*', 'x');
  const auto repository = Repository::parse(sample);
  if (repository) {
    if (const auto local = backends_.mirror_of(host, *repository).value_or(std::nullopt))
      return local->str().substr(0, local->str().size() - sample.size()) + rest;
  }
  const std::scoped_lock lock(mutex_);
  if (own_names(settings_).contains(host)) return name.substr(slash + 1);
  return name;
}

api::MirroredRegistries Mirrors::describe() const {
  const std::scoped_lock lock(mutex_);
  std::set<std::string> listed(settings_.names.begin(), settings_.names.end());
  for (const config::Mirror& mirror : settings_.mirrors) listed.insert(mirror.name());
  return {.names = own_names(settings_),
          .registries = std::move(listed),
          .upstreams = backends_.upstream_hosts(),
          .rejects_unknown = rejects_unknown()};
}

void add_registries_route(http::Router& router, const Mirrors& mirrors) {
  const api::Binder serve(router, std::cref(mirrors));
  serve(api::kCatalog.stored_name,
        [](const Mirrors& all, const api::ByName& asked) { return api::StoredName{all.stored_name(asked.name)}; });
  serve(api::kBuildIndex.registries, &Mirrors::describe);
}

}  // namespace kraken::proxy
