#include "src/net/resolver.h"

#include <netdb.h>
#include <netinet/in.h>

#include <algorithm>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <cerrno>
#include <cstring>
#include <map>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "src/base/log.h"
#include "src/net/manual_clock.h"
#include "src/net/timer.h"

namespace kraken::net {

namespace asio = boost::asio;

/// All of it is the state's mutex's.
struct Resolver::Name {
  Addresses addresses;                            // of the last answer
  MonotonicTime answered = MonotonicTime::min();  // when that came
  std::optional<Error> failure;                   // why the last lookup gave none
  MonotonicTime ended = MonotonicTime::min();     // when that was
  int running = 0;                                // lookups
  MonotonicTime begun = MonotonicTime::min();     // the last of them
  std::uint64_t lookups = 0;                      // that have ended
  /// Somebody waited in vain: where an older answer is known, nobody waits again before there is a new one.
  bool silent = false;
  std::vector<std::weak_ptr<Timer>> waiting;
};

/// Belongs to the resolver and to every thread that looks something up.
struct Resolver::State : std::enable_shared_from_this<State> {
  State(Lookup how, Limits bounds) : lookup(std::move(how)), limits(bounds) {}

  std::shared_ptr<Name> name_of(const std::string& text) {
    if (const auto found = names.find(text); found != names.end()) return found->second;
    if (names.size() >= limits.names_max) {
      const auto oldest = std::ranges::min_element(names, {}, [](const auto& entry) {
        return entry.second->running > 0 ? MonotonicTime::max() : entry.second->ended;
      });
      names.erase(oldest);
    }
    return names.emplace(text, std::make_shared<Name>()).first->second;
  }

  Result<> begin(const std::string& text, const std::shared_ptr<Name>& name) {
    const auto at = monotonic_now();
    if (name->running > 1 || (name->running == 1 && at - name->begun < limits.stuck_after)) return {};
    if (running >= limits.lookups_max)
      return fail(Code::kUnavailable, "too many DNS lookups in progress ({})", running);
    try {
      std::thread(ManualClock::track([state = shared_from_this(), text, name] { state->run(text, *name); })).detach();
    } catch (const std::system_error& error) {
      return fail(Code::kUnavailable, "cannot start a thread for the DNS lookup: {}", error.what());
    }
    name->begun = at;
    ++name->running;
    ++running;
    return {};
  }

  /// On the lookup's own thread, which may outlive everything but this state: it neither logs nor counts.
  void run(const std::string& text, Name& name) {
    auto answer = lookup(text);
    const std::scoped_lock lock(mutex);
    --running;
    --name.running;
    name.ended = monotonic_now();
    ++name.lookups;
    name.failure.reset();
    if (answer && answer->empty()) answer = fail(Code::kNotFound, "DNS returned no addresses");
    if (answer) {
      name.addresses = *std::move(answer);
      name.answered = name.ended;
      name.silent = false;
    } else {
      name.failure = std::move(answer).error();
      if (name.failure->code == Code::kNotFound) {
        name.addresses.clear();
        name.silent = false;
      }
    }
    // Under the lock, since whoever waits takes it before it goes: so his loop is there.
    for (const auto& waiting : name.waiting)
      if (const auto timer = waiting.lock())
        asio::post(timer->get_executor(), [waiting] {
          if (const auto still = waiting.lock()) still->cancel();
        });
    name.waiting.clear();
  }

  const Lookup lookup;
  const Limits limits;
  std::mutex mutex;
  std::map<std::string, std::shared_ptr<Name>> names;
  std::size_t running = 0;
};

/// A place among those who wait for a name, given up when the coroutine goes, also when it goes with its loop.
class Resolver::Wait {
 public:
  Wait(std::shared_ptr<State> state, std::shared_ptr<Name> name, const Executor& executor)
      : timer(std::make_shared<Timer>(executor)), state_(std::move(state)), name_(std::move(name)) {}
  Wait(const Wait&) = delete;
  Wait& operator=(const Wait&) = delete;
  ~Wait() {
    const std::scoped_lock lock(state_->mutex);
    std::erase_if(name_->waiting,
                  [this](const auto& one) { return !one.owner_before(timer) && !timer.owner_before(one); });
  }

  const std::shared_ptr<Timer> timer;

 private:
  const std::shared_ptr<State> state_;
  const std::shared_ptr<Name> name_;
};

Resolver::Resolver(Lookup lookup) : Resolver(std::move(lookup), Limits{}) {}
Resolver::Resolver(Lookup lookup, Limits limits) : state_(std::make_shared<State>(std::move(lookup), limits)) {}
Resolver::~Resolver() = default;

Resolver& resolver() {
  static auto* const kOne = new Resolver;  // never destroyed: its threads may outlive main
  return *kOne;
}

Task<Resolver::Addresses> Resolver::addresses(std::string text, Duration timeout, Duration fresh) {
  boost::system::error_code not_literal;
  const auto literal = asio::ip::make_address(text, not_literal);
  if (!not_literal) co_return Addresses{literal};

  if (is_patient_ && timeout > Duration::zero()) {
    timeout = std::max<Duration>(timeout, std::chrono::seconds(30));
    fresh = std::max<Duration>(fresh, std::chrono::minutes(5));
  }
  const auto state = state_;
  auto executor = co_await asio::this_coro::executor;
  std::shared_ptr<Name> name;
  std::optional<Wait> wait;
  std::uint64_t seen = 0;
  {
    const std::scoped_lock lock(state->mutex);
    name = state->name_of(text);
    const bool known = !name->addresses.empty();
    const auto at = monotonic_now();
    if (known && fresh > Duration::zero() && !name->failure && at - name->answered <= fresh) co_return name->addresses;
    const bool rests = name->failure && at - name->ended < state->limits.retry_after;
    if (rests && known) co_return name->addresses;
    if (rests && fresh > Duration::zero())
      co_return fail(Code::kUnavailable, "resolving {}: {}", text, name->failure->detail);
    const auto begun = state->begin(text, name);
    if (known && (!begun || name->silent)) co_return name->addresses;
    if (!begun) co_return fail(Code::kUnavailable, "resolving {}: {}", text, begun.error().detail);
    if (known) timeout = std::min(timeout, state->limits.patience);
    if (timeout <= Duration::zero()) {
      if (known) co_return name->addresses;
      co_return fail(Code::kUnavailable, "resolving {}: no DNS response yet", text);
    }
    seen = name->lookups;
    wait.emplace(state, name, executor);
    name->waiting.push_back(wait->timer);
  }
  wait->timer->expires_after(timeout);
  const auto [ec] = co_await wait->timer->async_wait(kTuple);
  wait.reset();

  bool now_silent = false;
  Result<Addresses> result;
  {
    const std::scoped_lock lock(state->mutex);
    const bool ended = name->lookups != seen;
    if (!ended && ec) co_return fail(Code::kCancelled, "resolving {}: cancelled", text);
    const bool answered = ended && (!name->failure || name->failure->code == Code::kNotFound);
    now_silent = !answered && !std::exchange(name->silent, true);
    if (!name->addresses.empty()) {
      result = name->addresses;
    } else {
      result = fail(Code::kUnavailable, "resolving {}: {}", text,
                    name->failure && ended ? name->failure->detail : "timed out");
    }
  }
  if (now_silent && result)
    log::warn("net.dns_silent", "name={} what=\"DNS is not responding; using the last known addresses\"", text);
  co_return result;
}

Resolver::Addresses in_turn(const Resolver::Addresses& addresses) {
  Resolver::Addresses preferred, others, out;
  for (const auto& one : addresses) (one.is_v6() == addresses.front().is_v6() ? preferred : others).push_back(one);
  for (std::size_t i = 0; i < std::max(preferred.size(), others.size()); ++i) {
    if (i < preferred.size()) out.push_back(preferred[i]);
    if (i < others.size()) out.push_back(others[i]);
  }
  return out;
}

Result<Resolver::Addresses> Resolver::ask_system(const std::string& name) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int status = ::getaddrinfo(name.c_str(), nullptr, &hints, &found);
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owned(found, ::freeaddrinfo);
  if (status != 0) {
    const bool is_answer = status == EAI_NONAME || status == EAI_NODATA || status == EAI_ADDRFAMILY;
    return fail(is_answer ? Code::kNotFound : Code::kUnavailable, "{}",
                status == EAI_SYSTEM ? std::generic_category().message(errno) : ::gai_strerror(status));
  }
  Addresses out;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    asio::ip::tcp::endpoint endpoint;
    if (one->ai_addrlen > endpoint.capacity()) continue;
    endpoint.resize(one->ai_addrlen);
    std::memcpy(endpoint.data(), one->ai_addr, one->ai_addrlen);
    // A name with several lines in /etc/hosts comes more than once.
    if (!std::ranges::contains(out, endpoint.address())) out.push_back(endpoint.address());
  }
  return out;
}

}  // namespace kraken::net
