#include "src/node/replication/endpoints.h"

#include <algorithm>

#include "src/node/replication/endpoint_client.h"

namespace kraken::replication {

bool Endpoint::hears(Action action) const {
  return !std::ranges::contains(settings.ignored_actions, name(action)) && (action != Action::kPull || settings.pulls);
}

bool Endpoint::hears_of(std::string_view media_type) const {
  return !std::ranges::contains(settings.ignored_media_types, media_type);
}

Endpoints Endpoints::from(const policy::Snapshot& snapshot) {
  Endpoints made;
  for (const policy::EntryPtr& entry : snapshot.all<config::NotifiedEndpoint>()) {
    if (snapshot.problem_of(*entry) != entry->problem) continue;
    Endpoint endpoint{entry->as<config::NotifiedEndpoint>(), entry->problem};
    if (!entry->source.is_file) endpoint.settings.name.insert(0, entry->source.document + ":");
    const auto shared = std::make_shared<const Endpoint>(std::move(endpoint));
    if (!made.by_target_.emplace(shared->target(), shared).second) continue;
    const auto& patterns = shared->settings.repositories;
    made.by_repository_.add(patterns.empty() ? std::vector<std::string>{"**"} : patterns, shared);
    made.wants_pulls_ = made.wants_pulls_ || shared->hears(Action::kPull);
    add_counters(*shared);
  }
  return made;
}

EndpointPtr Endpoints::find(std::string_view target) const {
  const auto found = by_target_.find(target);
  return found == by_target_.end() ? nullptr : found->second;
}

bool Endpoints::covers(const EndpointPtr& endpoint, const Repository& repository) const {
  return std::ranges::any_of(by_repository_.matching(repository.str()),
                             [&endpoint](const EndpointPtr* one) { return *one == endpoint; });
}

std::vector<EndpointPtr> Endpoints::of(const Pull& pull) const {
  std::vector<EndpointPtr> out;
  for (const EndpointPtr* endpoint : by_repository_.matching(pull.repository.str()))
    if ((*endpoint)->hears(Action::kPull) && (*endpoint)->hears_of(pull.media_type)) out.push_back(*endpoint);
  return out;
}

std::vector<std::string> Endpoints::of(const catalog::Change& change) const {
  std::vector<std::string> out;
  for (const EndpointPtr* endpoint : by_repository_.matching(change.repository.str()))
    if ((*endpoint)->hears(change.is_delete ? Action::kDelete : Action::kPush))
      out.push_back((*endpoint)->target() + encode_request(change.request));
  return out;
}

}  // namespace kraken::replication
