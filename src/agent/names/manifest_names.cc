#include "src/agent/names/manifest_names.h"

#include <algorithm>

#include "src/base/clock.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr Duration kNameFresh = 1min;

std::string manifest_key(const Repository& repository, const Digest& digest) {
  return repository.str() + "@" + digest.str();
}

}  // namespace

net::Task<void> ManifestNames::check(Repository repository, Digest digest) {
  const std::string name = manifest_key(repository, digest);
  if (const auto known = find(name); known && known->confirmed + kNameFresh > monotonic_now()) co_return Result<>{};
  const auto type = co_await cluster_.promptly(cluster_.manifest_type(repository, digest));
  if (type) blobs_.record(repository.str(), digest, {});
  if (type) learn(name, *type, monotonic_now());
  if (type || type.error().code != Code::kNotFound) co_return Result<>{};
  {
    std::scoped_lock lock(mutex_);
    known_.remove(name);
  }
  co_return std::unexpected(type.error());
}

bool ManifestNames::take_unreported(const Repository& repository, const Digest& digest) {
  const std::string name = manifest_key(repository, digest);
  const std::scoped_lock lock(mutex_);
  auto known = find(name);
  if (!known || (known->reported && *known->reported + kNameFresh > monotonic_now())) return false;
  known->reported = monotonic_now();
  keep(name, *std::move(known));
  return true;
}

net::Task<void> ManifestNames::report(Repository repository, Digest digest) {
  // If this fails, cache expiry imports the manifest.
  if (const auto type = co_await cluster_.manifest_type(repository, digest))
    learn(manifest_key(repository, digest), *type, monotonic_now());
  co_return Result<>{};
}

net::Task<std::string> ManifestNames::type(Repository repository, Digest digest, std::string guess) {
  const std::string name = manifest_key(repository, digest);
  if (const auto known = find(name); known && !known->type.empty()) co_return known->type;
  auto type = co_await cluster_.promptly(cluster_.manifest_type(std::move(repository), digest));
  if (!type) co_return guess;
  learn(name, *type, monotonic_now());
  co_return *std::move(type);
}

void ManifestNames::confirm(const Repository& repository, const Digest& digest) {
  blobs_.record(repository.str(), digest, {});
  learn(manifest_key(repository, digest), "", monotonic_now());
}

void ManifestNames::add_children(const Repository& repository, const Digest& digest, const Manifest& manifest) {
  if (!manifest.is_index) return;
  const auto known = find(manifest_key(repository, digest));
  if (!known) return;
  for (const Descriptor& child : manifest.references)
    learn(manifest_key(repository, child.digest), "", known->confirmed);
}

void ManifestNames::learn(const std::string& name, std::string type, MonotonicTime confirmed) {
  std::scoped_lock lock(mutex_);
  NameRecord known = find(name).value_or(NameRecord());
  known.confirmed = std::max(known.confirmed, confirmed);
  if (!type.empty()) {
    known.type = std::move(type);
    known.reported = confirmed;
  }
  keep(name, std::move(known));
}

}  // namespace kraken::agent
