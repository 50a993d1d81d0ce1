#pragma once
// Who hears of pulls at this node. Threads: any. What is passed to the constructor outlives it.

#include "src/node/replication/pull_events.h"
#include "src/node/upkeep/pull_notes.h"
#include "src/registry/oci/registry.h"

namespace kraken::node {

class Pulls final : public registry::PullListener {
 public:
  Pulls(tasks::PullNotes& notes, remotes::PullEvents& events, const metadata::Client& metadata,
        std::vector<std::string> scanners)
      : notes_(notes), events_(events), metadata_(metadata), scanners_(std::move(scanners)) {}
  void pulled(const Pull& pull) override {
    checked(pull);
    if (!metadata_.pauses().outbound) events_.add(pull);
  }
  void checked(const Pull& pull) override {
    const auto is_sender = [&](const std::string& name) {
      return !name.empty() && (name == pull.request.actor || pull.request.user_agent.starts_with(name + "/") ||
                               name == pull.request.user_agent);
    };
    if (std::ranges::any_of(scanners_, is_sender)) return;
    if (pull.tag) {
      notes_.add(pull.repository, *pull.tag);
    } else {
      notes_.add(pull.repository, pull.digest);
    }
  }
  void resolved(const QualifiedTag& tag) override { notes_.add(tag.repository, tag.tag); }
  void served(const Repository& repository, const Digest& manifest) override { notes_.add(repository, manifest); }

 private:
  tasks::PullNotes& notes_;
  remotes::PullEvents& events_;
  const metadata::Client& metadata_;
  const std::vector<std::string> scanners_;
};

}  // namespace kraken::node
