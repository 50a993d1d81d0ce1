#include "src/node/replication/remotes.h"

#include <re2/re2.h>

#include <algorithm>

namespace kraken::replication {

Remote::Remote(const config::Remote& settings, std::string problem)
    : settings_(settings), problem_(std::move(problem)) {
  for (const std::string& pattern : settings_.match)
    match_.push_back(std::make_unique<re2::RE2>(pattern, re2::RE2::Quiet));
}

Remote::~Remote() = default;

bool Remote::matches(const Repository& repository, std::string_view reference) const {
  const std::string name = fmt::format("{}:{}", repository, reference);
  return std::ranges::any_of(match_, [&](const auto& pattern) { return re2::RE2::PartialMatch(name, *pattern); });
}

std::string Remote::cluster() const {
  const std::scoped_lock lock(mutex_);
  return cluster_;
}

void Remote::learn_cluster(std::string id) const {
  const std::scoped_lock lock(mutex_);
  cluster_ = std::move(id);
}

Remotes Remotes::changed_to(const policy::Snapshot& snapshot) const {
  Remotes next;
  for (const policy::EntryPtr& entry : snapshot.all<config::Remote>()) {
    const auto& settings = entry->as<config::Remote>();
    if (next.find(settings.name) != nullptr) continue;  // The file has one of that name too.
    const auto same = std::ranges::find_if(all_, [&](const auto& remote) {
      return remote->settings() == settings && remote->problem() == entry->problem;
    });
    next.all_.push_back(same != all_.end() ? *same : std::make_shared<const Remote>(settings, entry->problem));
  }
  return next;
}

const Remote* Remotes::find(std::string_view name) const {
  const auto found = std::ranges::find_if(all_, [&](const auto& remote) { return remote->name() == name; });
  return found == all_.end() ? nullptr : found->get();
}

std::vector<std::string> Remotes::of(const catalog::Change& change) const {
  std::vector<std::string> names;
  for (const auto& remote : all_) {
    if (change.is_delete && !remote->settings().deletes) continue;
    if (!change.from.empty() && remote->cluster() == change.from) continue;
    if (change.has_subject || remote->matches(change.repository, change.reference)) names.push_back(remote->name());
  }
  return names;
}

}  // namespace kraken::replication
