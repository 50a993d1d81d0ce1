#include "src/node/replication/endpoints.h"

#include <algorithm>

namespace kraken::remotes {

bool Endpoint::hears(Action action, const Repository& repository) const {
  const auto& ignored = settings.ignored_actions;
  if (std::ranges::find(ignored, name(action)) != ignored.end()) return false;
  const auto matches = [&](const RepositoryPattern& pattern) { return pattern.matches(repository); };
  return repositories.empty() || std::ranges::any_of(repositories, matches);
}

bool Endpoint::hears(const catalog::Change& change) const {
  return hears(change.is_delete ? Action::kDelete : Action::kPush, change.repository);
}

bool Endpoint::hears(const Pull& pull) const {
  return settings.pulls && hears(Action::kPull, pull.repository) && hears_of(pull.media_type);
}

bool Endpoint::hears_of(std::string_view media_type) const {
  const auto& ignored = settings.ignored_media_types;
  return std::ranges::find(ignored, media_type) == ignored.end();
}

Endpoints::Endpoints(const std::vector<config::NotifiedEndpoint>& settings) {
  for (const config::NotifiedEndpoint& one : settings) {
    Endpoint endpoint{.settings = one, .repositories = {}};
    for (const std::string& pattern : one.repositories)
      if (auto parsed = RepositoryPattern::parse(pattern)) endpoint.repositories.push_back(*std::move(parsed));
    all_.push_back(std::move(endpoint));
  }
}

std::vector<std::string> Endpoints::of(const catalog::Change& change) const {
  std::vector<std::string> out;
  for (const Endpoint& endpoint : all_)
    if (endpoint.hears(change)) out.push_back(endpoint.target() + encode_request(change.request));
  return out;
}

}  // namespace kraken::remotes
