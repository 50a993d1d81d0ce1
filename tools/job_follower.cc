#include "tools/job_follower.h"

#include <atomic>
#include <csignal>
#include <nlohmann/json.hpp>
#include <thread>

#include "src/base/backoff.h"
#include "src/base/json.h"
#include "src/base/rng.h"

namespace kraken::tools {
namespace {

using namespace std::chrono_literals;

constexpr Backoff kReconnect{250ms, 2s};
constexpr Duration kReconnectFor = 1min;

/// Notes the first Ctrl-C. A second one ends the process as usual.
class Interrupt {
 public:
  Interrupt() {
    ::sigaction(SIGINT, nullptr, &before_);
    struct sigaction action = {};
    action.sa_handler = [](int) { happened = true; };
    action.sa_flags = static_cast<int>(SA_RESETHAND | SA_RESTART);
    if (before_.sa_handler == SIG_DFL) ::sigaction(SIGINT, &action, nullptr);
  }
  ~Interrupt() {
    ::sigaction(SIGINT, &before_, nullptr);
    if (happened) std::raise(SIGINT);
  }
  static inline std::atomic<bool> happened = false;

 private:
  struct sigaction before_ = {};
};

struct JobStream {
  const std::string& end;
  const std::function<void(const std::string&)>& each;
  std::string partial = {};
  std::uint64_t lines = 0;
  MonotonicTime heard{};
  bool can_resume = false;
  std::optional<Result<std::string>> result = {};

  Result<> take(std::string_view bytes) {
    for (auto at = bytes.find('\n'); at != bytes.npos && !result; at = bytes.find('\n')) {
      take_line(std::exchange(partial, {}).append(bytes.substr(0, at)));
      bytes.remove_prefix(at + 1);
    }
    if (!result) partial += bytes;
    heard = system_clock().monotonic();
    if (Interrupt::happened) return fail(Code::kCancelled, "interrupted");
    if (result) KR_CHECK(*result);
    return {};
  }

  void take_line(const std::string& text) {
    const auto line = json_or_null<nlohmann::ordered_json>(text);
    if (text.empty()) {
      can_resume = true;
    } else if (!line.is_object()) {
      result = std::unexpected(client::not_a_node());
    } else if (line.contains("error")) {
      const Code code = line.value("not_found", false) ? Code::kNotFound : Code::kUnavailable;
      result = fail(line.value("cancelled", false) ? Code::kCancelled : code, "{}", line.value("error", ""));
    } else if (const auto skipped = line.value("skipped_lines", std::uint64_t{0})) {
      fmt::print(stderr, "kraken: warning: {} lines of output were lost; the totals are complete\n", skipped);
      lines += skipped;
    } else {
      ++lines;
      if (line.contains(end)) {
        result.emplace(text);
      } else {
        each(text);
      }
    }
  }
};

}  // namespace

Result<std::string> follow_job(const AdminSession& cluster, const api::Call<api::JobOutput>& start,
                               const std::string& end, const std::function<void(const std::string&)>& each) {
  KR_CHECK(cluster.connect(start.ports));
  const std::string id = fmt::format("{:016x}", random_seed());
  const auto request = [&](const api::Request& call, Duration timeout) {
    http::ClientRequest out;
    out.method = call.method;
    out.host = cluster.node.host;
    out.port = cluster.node.port;
    out.target = call.target;
    out.timeout = out.idle_timeout = timeout;
    return out;
  };
  const Interrupt interrupt;
  JobStream stream{end, each};
  const auto take = std::bind_front(&JobStream::take, &stream);
  // The request that starts the job cannot be repeated, so it gets more time.
  api::Request first = start;
  first.set("job", id);
  auto reply = cluster.caller().fetch(request(first, 5min), take);
  stream.heard = system_clock().monotonic();
  for (Duration pause{}; !stream.result;) {
    if (Interrupt::happened) {
      const auto cancelled = cluster.caller().call(request(api::kJobs.cancel({id}), 15s));
      if (stream.can_resume && (!cancelled || cancelled->status != 200))
        fmt::print(stderr, "kraken: the job may still be running; run `kraken job cancel {}`\n", id);
      return fail(Code::kCancelled, "interrupted");
    }
    const Error error = !reply                 ? reply.error()
                        : reply->status != 200 ? error_of(*reply, cluster.node.host)
                                               : Error{Code::kUnavailable, "the node's response ended early"};
    if (!stream.can_resume) return std::unexpected(error);
    if ((reply && reply->status / 100 == 4) || system_clock().monotonic() - stream.heard > kReconnectFor)
      return fail(Code::kUnavailable, "{}; see `kraken job show {}`", error.detail, id);
    if (pause == Duration()) fmt::print(stderr, "kraken: {}; reconnecting to job {}\n", error.detail, id);
    std::this_thread::sleep_for(pause = kReconnect.next(pause));
    stream.partial.clear();
    reply = cluster.caller().fetch(request(api::kJobs.output({id, stream.lines}), 15s), take);
  }
  return *stream.result;
}

}  // namespace kraken::tools
