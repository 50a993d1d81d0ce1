#include "src/base/problems.h"

#include <algorithm>

namespace kraken {
namespace {

struct ProblemChecks {
  std::mutex mutex;  // It is held while the checks run, so that none is destroyed meanwhile.
  std::vector<const ProblemCheck*> all;
};

ProblemChecks& problem_checks() {
  static ProblemChecks checks;
  return checks;
}

}  // namespace

RaisedProblems raised_problems() {
  RaisedProblems found;
  const std::scoped_lock lock(problem_checks().mutex);
  for (const ProblemCheck* check : problem_checks().all)
    for (RaisedProblem& problem : check->find_())
      if (!std::ranges::contains(found, problem)) found.push_back(std::move(problem));
  return found;
}

ProblemCheck::ProblemCheck(std::function<RaisedProblems()> find) : find_(std::move(find)) {
  const std::scoped_lock lock(problem_checks().mutex);
  problem_checks().all.push_back(this);
}

ProblemCheck::~ProblemCheck() {
  const std::scoped_lock lock(problem_checks().mutex);
  std::erase(problem_checks().all, this);
}

void ProblemReporter::raise(const std::string& key, std::string text, std::optional<Duration> lasts) {
  const MonotonicTime now = clock_.monotonic();
  const std::scoped_lock lock(mutex_);
  std::erase_if(entries_, [&](const Entry& entry) { return entry.key == key || entry.until <= now; });
  if (entries_.size() >= kRaisedMax) entries_.pop_back();
  entries_.push_front({key, std::move(text)});
  if (lasts) entries_.front().until = now + *lasts;
}

void ProblemReporter::resolve(const std::string& key) {
  const std::scoped_lock lock(mutex_);
  std::erase_if(entries_, [&](const Entry& entry) { return entry.key == key; });
}

void ProblemReporter::replace_all(std::vector<std::string> texts) {
  const std::scoped_lock lock(mutex_);
  entries_.clear();
  for (std::string& text : texts) entries_.push_back({"", std::move(text)});
}

RaisedProblems ProblemReporter::current() const {
  const MonotonicTime now = clock_.monotonic();
  RaisedProblems found;
  const std::scoped_lock lock(mutex_);
  for (const Entry& entry : entries_)
    if (entry.until > now) found.push_back({code_, entry.text, subject_});
  return found;
}

}  // namespace kraken
