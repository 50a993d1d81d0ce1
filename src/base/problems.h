#pragma once
// How a component tells `kraken status` that something is wrong. Like metrics and events, problems belong to the
// process, so a component only holds a member, and its problems end when that member is destroyed. Threads: any.

#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/base/problem_kinds.h"

namespace kraken {

/// What a problem is about. The default is this node. Problems with one code and subject are listed once for a cluster.
struct ProblemSubject {
  enum class Extent : std::uint8_t { kNode, kShared, kCluster };
  Extent extent = Extent::kNode;
  std::string name{};

  static ProblemSubject part_of_node(std::string part) { return {Extent::kNode, std::move(part)}; }
  /// A thing that several nodes may report, such as a backend.
  static ProblemSubject shared(std::string thing) { return {Extent::kShared, std::move(thing)}; }
  /// The remedy can be applied on any node.
  static ProblemSubject cluster() { return {Extent::kCluster, "cluster"}; }
  bool operator==(const ProblemSubject&) const = default;
};

/// The subject of kBackend that /status also lists in `foreign_backends`.
inline constexpr const char* kBackendOwnership = "backend ownership";

struct RaisedProblem {
  ProblemCode code{};
  std::string text{};
  ProblemSubject subject{};
  std::string next{};               // empty: that of its kind
  std::optional<WallTime> since{};  // none: when it was first listed
  bool operator==(const RaisedProblem&) const = default;
};
using RaisedProblems = std::vector<RaisedProblem>;

/// The current problems of all components, without duplicates. Runs every ProblemCheck.
RaisedProblems raised_problems();

/// Reports problems that follow from a component's state or from the time. Declare it as the last member, because
/// `find` runs on any thread for as long as this exists. `find` must not create or destroy a check or a reporter.
class ProblemCheck {
 public:
  explicit ProblemCheck(std::function<RaisedProblems()> find);
  ~ProblemCheck();
  ProblemCheck(const ProblemCheck&) = delete;
  ProblemCheck& operator=(const ProblemCheck&) = delete;

 private:
  friend RaisedProblems raised_problems();
  const std::function<RaisedProblems()> find_;
};

/// Reports problems of one kind that a component notices when they happen. It lists the latest first.
class ProblemReporter {
 public:
  /// Beyond this many, `raise` drops the oldest.
  static constexpr std::size_t kRaisedMax = 10;

  explicit ProblemReporter(ProblemCode code, ProblemSubject subject = {}, const Clock& clock = system_clock())
      : code_(code), subject_(std::move(subject)), clock_(clock) {}

  /// Replaces the problem with this key. It stays until it is resolved, or until `lasts` has passed.
  void raise(const std::string& key, std::string text, std::optional<Duration> lasts = std::nullopt);
  void resolve(const std::string& key);
  /// Replaces all problems with the findings of a whole round.
  void replace_all(std::vector<std::string> texts);

 private:
  struct Entry {
    std::string key;
    std::string text;
    MonotonicTime until = MonotonicTime::max();
  };
  RaisedProblems current() const;

  const ProblemCode code_;
  const ProblemSubject subject_;
  const Clock& clock_;
  mutable std::mutex mutex_;  // guards entries_
  std::deque<Entry> entries_;
  ProblemCheck check_{[this] { return current(); }};
};

}  // namespace kraken
