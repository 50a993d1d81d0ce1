#pragma once
// Who hears of pulls at this node. Threads: any. What is passed to the constructor outlives it.

#include "src/registry/registry.h"
#include "src/remotes/pull_events.h"
#include "src/tasks/pull_notes.h"

namespace kraken::node {

class Pulls final : public registry::PullListener {
 public:
  Pulls(tasks::PullNotes& notes, remotes::PullEvents& events, const metadata::Client& metadata)
      : notes_(notes), events_(events), metadata_(metadata) {}
  void pulled(const Pull& pull) override {
    if (pull.tag) {
      notes_.add(pull.repository, *pull.tag);
    } else {
      notes_.add(pull.repository, pull.digest);
    }
    if (!metadata_.pauses().outbound) events_.add(pull);
  }
  void resolved(const QualifiedTag& tag) override { notes_.add(tag.repository, tag.tag); }
  void served(const Repository& repository, const Digest& manifest) override { notes_.add(repository, manifest); }

 private:
  tasks::PullNotes& notes_;
  remotes::PullEvents& events_;
  const metadata::Client& metadata_;
};

}  // namespace kraken::node
