#include "src/agent/names/mirrors.h"

#include <algorithm>
#include <sstream>

#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/base/file.h"
#include "src/base/log.h"

namespace kraken::agent {
namespace {

constexpr std::size_t kMirrorsMax = 10'000;
constexpr std::size_t kHostAndPortBytesMax = 261;  // a DNS name and a port
constexpr Duration kMirrorTtl = std::chrono::minutes(1);

net::Task<> relay_registries(Cluster& cluster, http::Exchange& exchange) {
  const auto list = co_await cluster.call(api::kBuildIndex.registries());
  if (!list)
    co_return co_await exchange.reply(list.error().code == Code::kNotFound ? 404 : 503, {}, list.error().detail);
  co_return co_await api::reply(exchange, *list);
}

}  // namespace

void add_registries_route(http::Router& router, Cluster& cluster) {
  api::Binder(router, std::ref(cluster))(api::kAgentApi.registries, relay_registries);
}

Mirrors::Mirrors(Cluster& cluster, net::FilePool& pool, std::filesystem::path file)
    : cluster_(cluster), pool_(pool), file_(std::move(file)) {
  std::istringstream lines(file::read_all(file_, kMirrorsMax * 1024).value_or(""));
  for (std::string host, repository, local; lines >> host >> repository >> local;) {
    Entry& entry = entries_[{host, repository}];
    if (auto parsed = Repository::parse(local)) entry.local = *std::move(parsed);
  }
}

net::Task<std::optional<Repository>> Mirrors::find(std::string host, Repository repository) {
  if (host.size() > kHostAndPortBytesMax || std::ranges::any_of(host, [](char c) { return c <= ' '; }))
    co_return fail(Code::kNotFound, "`ns` is not a host");
  const auto known = cached(host, repository);
  if (known && known->fresh_until > system_clock().monotonic()) co_return known->local;
  auto request = cluster_.mirror_of(host, repository);
  auto asking = known ? cluster_.promptly(std::move(request)) : std::move(request);
  auto local = co_await std::move(asking);
  if (!local && local.error().code == Code::kUnavailable && known) co_return known->local;
  if (!local && local.error().code != Code::kNotFound && known) local = known->local;
  if (local ? learn(host, repository, *local) : local.error().code == Code::kNotFound && forget(host, repository)) {
    const auto saved = co_await pool_.run([this] { return save(); });
    if (!saved) log::warn("agent.mirrors_not_stored", "error=\"{}\"", saved.error().detail);
  }
  co_return local;
}

net::Task<bool> Mirrors::may_be_own(std::string host) {
  if (is_upstream(host)) co_return false;
  co_return co_await cluster_.is_down();
}

std::optional<Mirrors::Entry> Mirrors::cached(const std::string& host, const Repository& repository) const {
  const std::scoped_lock lock(mutex_);
  for (const Key& key : {Key(host, "*"), Key(host, repository.str())})
    if (const auto found = entries_.find(key); found != entries_.end()) return found->second;
  return std::nullopt;
}

bool Mirrors::is_upstream(const std::string& host) const {
  const std::scoped_lock lock(mutex_);
  const auto first = entries_.lower_bound({host, ""});
  return first != entries_.end() && first->first.first == host;
}

bool Mirrors::forget(const std::string& host, const Repository& repository) {
  const std::scoped_lock lock(mutex_);
  return entries_.erase({host, "*"}) + entries_.erase({host, repository.str()}) > 0;
}

bool Mirrors::learn(const std::string& host, const Repository& repository, const std::optional<Repository>& local) {
  const std::scoped_lock lock(mutex_);
  const bool was_ignored = entries_.erase({host, "*"}) > 0;
  if (!local) std::erase_if(entries_, [&](const auto& entry) { return entry.first.first == host; });
  if (entries_.size() >= kMirrorsMax)
    entries_.erase(std::ranges::min_element(entries_, {}, [](const auto& entry) { return entry.second.fresh_until; }));
  Entry& entry = entries_[{host, local ? repository.str() : "*"}];
  entry.fresh_until = system_clock().monotonic() + kMirrorTtl;
  return local ? std::exchange(entry.local, local) != local : !was_ignored;
}

Result<> Mirrors::save() {
  const std::scoped_lock writing(file_mutex_);
  std::string lines;
  {
    const std::scoped_lock lock(mutex_);
    for (const auto& [key, entry] : entries_)
      lines += fmt::format("{} {} {}\n", key.first, key.second, entry.local ? entry.local->str() : "*");
  }
  return file::replace(file_, lines);
}

}  // namespace kraken::agent
