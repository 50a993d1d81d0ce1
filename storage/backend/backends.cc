#include "storage/backend/backends.h"

#include <re2/re2.h>

#include <algorithm>
#include <atomic>
#include <cctype>
#include <list>
#include <mutex>

#include "config/registry_name.h"
#include "http/client.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "storage/backend/circuit_breaker.h"
#include "storage/backend/deferred.h"
#include "storage/backend/factory.h"
#include "storage/backend/huggingface/huggingface.h"
#include "storage/backend/shadow/shadow.h"

namespace kraken::backend {

struct Backends::Entry {
  std::unique_ptr<re2::RE2> pattern;
  bool keeps_blobs = false;
  bool keeps_tags = false;
  const Place* place = nullptr;         // null: what belongs here is kept nowhere else
  Deferred* deferred = nullptr;         // the place's backend, if its first setup failed
  std::vector<std::string> hosts = {};  // as Traits has them
  bool needs_selector = false;
  bool is_anonymous = false;  // an upstream that is read without credentials

  /// REQUIRES: an upstream.
  std::string selector() const {
    std::string host = hosts.front();
    std::erase(host, ']');
    std::ranges::replace_if(host, [](unsigned char c) { return std::isalnum(c) == 0 && c != '.'; }, '-');
    return fmt::format("{}{}/", kUpstreamSelector, host);
  }

  bool matches(std::string_view name) const {
    if (name.starts_with(kUpstreamSelector)) {
      if (hosts.empty() || !name.starts_with(selector())) return false;
      name.remove_prefix(name.find('/') + 1);
    } else if (needs_selector || (place != nullptr && !name.starts_with(place->strip_prefix))) {
      return false;
    }
    return re2::RE2::PartialMatch(re2::StringPiece(name.data(), name.size()), *pattern);
  }
};

struct Backends::Mirrored {
  /// The place of one mirror, and what it was made from.
  struct Made {
    config::Backend settings;
    Digest tls_files;
    Backends one;
  };
  Mirrored(http::Client& with_client, net::FilePool& with_files, std::size_t node_count)
      : client(with_client), files(with_files), nodes(node_count) {}

  http::Client& client;
  net::FilePool& files;
  const std::size_t nodes;
  std::list<Made> made;  // It has each variant that was configured since the start. Only set_mirrors uses it.
  std::atomic<bool> is_used = false;
  std::atomic<bool> has_passthrough = false;
  std::mutex mutex;
  std::vector<const Entry*> current;  // guarded by mutex
};

namespace {

/// What of the cluster's bandwidth is this node's. Null: it has no limit.
std::shared_ptr<net::Pace> pace_of(std::uint64_t bits_per_second, std::size_t nodes) {
  if (bits_per_second == 0) return nullptr;
  return std::make_shared<net::Pace>(std::max<std::uint64_t>(bits_per_second / 8 / nodes, 1));
}

bool is_anonymous_upstream(const config::Backend& entry) {
  if (!entry.tls.cert.empty()) return false;
  if (const auto* const hub = std::get_if<config::HuggingFaceBackend>(&entry.settings)) return hub->token_file.empty();
  const auto* const registry = std::get_if<config::RegistryBackend>(&entry.settings);
  return registry != nullptr && !registry->has_login() && registry->certificate.empty();
}

Digest digest_of_tls_files(const config::Mirror& mirror) {
  constexpr std::size_t kFileBytesMax = 16 << 20;
  std::string all;
  for (const auto& [key, path] : mirror.tls_files()) all += key + file::read_all(path, kFileBytesMax).value_or("");
  return Digest::of(all);
}

}  // namespace

net::Task<bool> Place::has(std::string key) const {
  const auto object = co_await backend->stat(std::move(key));
  if (!object && object.error().code != Code::kNotFound)
    co_return std::unexpected(Error(object.error()).within(title()));
  co_return object.has_value();
}

net::Task<Digest> Place::tag(Repository repository, TagName tag) const { return link(layout.tag(repository, tag)); }

net::Task<Digest> Place::link(std::string key) const {
  KR_CO_TRY(const LinkValue found, co_await read_link(std::move(key)));
  co_return found.digest;
}

net::Task<LinkValue> Place::read_link(std::string key) const {
  constexpr std::size_t kLinkBytesMax = 256;
  KR_CO_TRY(std::string link, co_await backend->read_small(key, kLinkBytesMax));
  link.resize(trim_end(link, " \r\n").size());
  const bool is_confirmed = !link.ends_with(Registry::kUnconfirmed);
  if (!is_confirmed) link.resize(link.size() - Registry::kUnconfirmed.size());
  auto digest = Digest::parse(link);
  if (!digest) co_return fail(Code::kCorrupt, "{} does not contain a manifest digest: {}", key, digest.error().detail);
  co_return LinkValue{*digest, is_confirmed};
}

std::string Place::absent_key() const {
  constexpr const char* kNobodys = "kraken/check";
  if (keeps_blobs) return layout.blob(kNobodys, Digest::of(kNobodys));
  return layout.tag(Repository::parse(kNobodys).value(), TagName::parse("none").value());
}

Backends::Backends() = default;
Backends::Backends(Backends&&) noexcept = default;
Backends& Backends::operator=(Backends&&) noexcept = default;
Backends::~Backends() = default;

void Backends::add(const config::Backend& entry, Content content, http::Client& client, net::FilePool& files,
                   std::size_t nodes) {
  Entry made;
  made.pattern = std::make_unique<re2::RE2>(entry.names, re2::RE2::Quiet);
  made.is_anonymous = is_anonymous_upstream(entry);

  made.keeps_blobs = content != Content::kTags && entry.keeps_blobs();
  made.keeps_tags = content != Content::kBlobs && entry.keeps_tags();
  const auto sends = pace_of(entry.bandwidth.egress_bits_per_sec, nodes);
  if (sends != nullptr) clients_.push_back(std::make_unique<http::Client>(files, http::outbound(sends)));
  const Means means{.client = sends == nullptr ? client : *clients_.back(),
                    .files = files,
                    .writes = sends,
                    .slots = std::make_shared<Slots>(entry.concurrency),
                    .hub_link = hub_link_,
                    .pauses = pauses_.of_backend(entry.name + " " + entry.names),
                    .secrets = secrets_};
  auto backend = make_backend(entry, means);
  if (!backend) {
    log::error("backend.not_used", "backend={} namespace={} error=\"{}\"", entry.name, entry.names,
               backend.error().detail);
    auto deferred = std::make_unique<Deferred>([entry, means] { return make_backend(entry, means); });
    made.deferred = deferred.get();
    backend = std::move(deferred);
  }
  if (*backend != nullptr) {
    Traits traits = traits_of(entry);
    made.hosts = std::move(traits.hosts);
    const std::string name = (entry.durable.value_or(traits.is_durable) ? "" : "~") + entry.name;
    auto watched = std::make_unique<CircuitBreaker>(*std::move(backend), means.slots,
                                                    pace_of(entry.bandwidth.ingress_bits_per_sec, nodes), means.pauses,
                                                    entry.connections_per_download());
    const auto* const upstream = std::get_if<config::RegistryBackend>(&entry.settings);
    const auto* const hub = std::get_if<config::HuggingFaceBackend>(&entry.settings);
    const bool keeps_deleted_tags =
        upstream != nullptr ? upstream->keep_deleted_tags : hub != nullptr && hub->keep_deleted_tags;
    const std::string strip_prefix = upstream != nullptr ? traits.layout.root()
                                     : hub != nullptr    ? hub->strip_prefix
                                                         : std::string();
    places_.push_back(std::make_unique<const Place>(
        name, traits.is_written, made.keeps_blobs, made.keeps_tags, entry.must_ready, std::move(traits.layout),
        std::move(watched), entry.deletes, entry.purges && traits.is_written && made.keeps_blobs,
        std::holds_alternative<config::ShadowBackend>(entry.settings),
        upstream != nullptr && upstream->passthrough ? make_secret_check(entry, means) : nullptr, keeps_deleted_tags,
        strip_prefix));
    made.place = places_.back().get();
  }
  entries_.push_back(std::move(made));
}

Backends Backends::make(const config::NodeConfig& config, http::Client& client, net::FilePool& files) {
  shadow_differences();
  Backends out;
  out.hub_link_ = std::make_shared<HubLink>();
  const std::size_t nodes = std::max<std::size_t>(config.hashstate.size(), 1);
  const auto add = [&](const std::vector<config::Backend>& entries, Content content) {
    for (const config::Backend& entry : entries) out.add(entry, content, client, files, nodes);
  };
  add(config.origin.backends, Content::kBlobs);
  add(config.build_index.backends, Content::kTags);
  add(config.backends, Content::kBoth);
  out.mirrored_ = std::make_unique<Mirrored>(client, files, nodes);
  out.mirrored_->has_passthrough = config.has_passthrough();
  out.set_mirrors(config.registry);
  return out;
}

void Backends::set_hub_catalog(HubCatalog& catalog) { hub_link_->catalog = &catalog; }

const HubCatalog& Backends::hub_catalog() const { return *hub_link_->catalog.load(); }

const Backends::Entry& Backends::entry_of(const config::Mirror& mirror, bool passthrough_by_default) {
  const config::Backend settings = mirror.upstream(passthrough_by_default);
  const Digest tls_files = digest_of_tls_files(mirror);
  for (const Mirrored::Made& made : mirrored_->made)
    if (made.settings == settings && made.tls_files == tls_files) return made.one.entries_.front();
  mirrored_->made.push_back({settings, tls_files, Backends()});
  Backends& one = mirrored_->made.back().one;
  one.secrets_ = secrets_;
  one.pauses_ = pauses_;
  one.add(settings, Content::kBoth, mirrored_->client, mirrored_->files, mirrored_->nodes);
  one.entries_.front().needs_selector = mirror.server.strip_prefix.empty();
  return one.entries_.front();
}

void Backends::set_mirrors(const config::NodeConfig::Registry& settings) {
  std::set<std::string> taken{config::kEveryRegistry};
  for (const Entry& entry : entries_) taken.insert(entry.hosts.begin(), entry.hosts.end());
  std::vector<config::Mirror> mirrors;
  std::ranges::remove_copy_if(settings.mirrors, std::back_inserter(mirrors), &config::Mirror::is_bare);
  std::ranges::copy_if(settings.mirrors, std::back_inserter(mirrors), &config::Mirror::is_bare);
  std::vector<const Entry*> current;
  for (const config::Mirror& mirror : mirrors) {
    if (taken.contains(canonical_host(mirror.host))) continue;
    current.push_back(&entry_of(mirror, settings.passthrough));
    taken.insert(current.back()->hosts.begin(), current.back()->hosts.end());
    if (mirror.passthrough.value_or(false)) mirrored_->has_passthrough = true;
  }
  // The flags come first, so that no request finds a mirror without them.
  if (settings.passthrough) mirrored_->has_passthrough = true;
  if (!current.empty()) mirrored_->is_used = true;
  const std::scoped_lock lock(mirrored_->mutex);
  mirrored_->current = std::move(current);
}

bool Backends::is_used() const { return !places_.empty() || (mirrored_ && mirrored_->is_used); }

bool Backends::has_passthrough() const { return mirrored_ && mirrored_->has_passthrough; }

const Place* Backends::find(const auto& is_wanted) const {
  for (const Entry& entry : entries_)
    if (is_wanted(entry)) return entry.place;
  if (!mirrored_ || !mirrored_->is_used) return nullptr;
  const std::scoped_lock lock(mirrored_->mutex);
  for (const Entry* entry : mirrored_->current)
    if (is_wanted(*entry)) return entry->place;
  return nullptr;
}

std::vector<const Backends::Entry*> Backends::all_entries() const {
  std::vector<const Entry*> all;
  find([&all](const Entry& entry) {
    all.push_back(&entry);
    return false;
  });
  return all;
}

std::vector<const Place*> Backends::places() const {
  std::vector<const Place*> all;
  for (const Entry* entry : all_entries())
    if (entry->place != nullptr) all.push_back(entry->place);
  return all;
}

std::set<std::string> Backends::upstream_hosts() const {
  std::set<std::string> hosts;
  for (const Entry* entry : all_entries()) hosts.insert(entry->hosts.begin(), entry->hosts.end());
  return hosts;
}

Backends Backends::one(const std::string& pattern, std::unique_ptr<const Place> place) {
  Backends out;
  out.entries_.push_back({.pattern = std::make_unique<re2::RE2>(pattern, re2::RE2::Quiet),
                          .keeps_blobs = true,
                          .keeps_tags = true,
                          .place = place.get()});
  out.places_.push_back(std::move(place));
  return out;
}

const Place* Backends::for_blobs(std::string_view name) const {
  return find([&](const Entry& entry) { return entry.keeps_blobs && entry.matches(name); });
}

const Place* Backends::for_tag(const Repository& repository, const TagName& tag) const {
  if (!is_used()) return nullptr;
  const std::string name = repository.str() + ":" + tag.str();
  return find([&](const Entry& entry) { return entry.keeps_tags && entry.matches(name); });
}

std::vector<const Place*> Backends::for_tags() const {
  std::vector<const Place*> places;
  for (const Entry& entry : entries_)
    if (entry.keeps_tags && entry.place != nullptr) places.push_back(entry.place);
  return places;
}

const Place* Backends::named(std::string_view name) const {
  // Two entries on one server, for blobs and for tags, may have one name and different layouts.
  return find(
      [&](const Entry& entry) { return entry.keeps_blobs && entry.place != nullptr && entry.place->name == name; });
}

const Place* Backends::for_tags(const Repository& repository) const {
  return for_tag(repository, TagName::parse("latest").value());
}

const Place* Backends::passthrough_of(const Repository& repository) const {
  for (const Place* place : {for_blobs(repository.str()), for_tags(repository)})
    if (place != nullptr && (!place->secret_check || *place->secret_check)) return place;
  return nullptr;
}

bool Backends::is_public(const Repository& repository) const {
  const auto is_anonymous = [this](const Place* place) {
    return find([place](const Entry& entry) { return entry.place == place && entry.is_anonymous; }) != nullptr;
  };
  return !check_writable(repository) && is_anonymous(for_blobs(repository.str())) && is_anonymous(for_tags(repository));
}

Result<std::optional<Repository>> Backends::mirror_of(std::string_view host, const Repository& repository) const {
  const std::string wanted = canonical_host(host);
  std::vector<const Entry*> candidates = all_entries();
  std::erase_if(candidates, [&](const Entry* entry) { return !std::ranges::contains(entry->hosts, wanted); });
  if (candidates.empty()) return std::nullopt;
  for (const Entry* candidate : candidates) {
    const Entry& entry = *candidate;
    const std::string prefixed = entry.place->layout.root() + repository.str();
    for (const std::string& name : {prefixed, entry.selector() + prefixed}) {
      const auto local = Repository::parse(name);
      if (local && (entry.keeps_tags ? for_tags(*local) : for_blobs(name)) == entry.place) return *local;
    }
  }
  return fail(Code::kNotFound, "repository {} of {} is not mirrored", repository, wanted);
}

Result<> Backends::check_writable(const Repository& repository) const {
  const std::string& name = repository.str();
  const auto owns_name = [&](const Place* place) {
    return place != nullptr && !place->strip_prefix.empty() && name.starts_with(place->strip_prefix);
  };
  if (!name.starts_with(kUpstreamSelector) && !owns_name(for_blobs(name)) && !owns_name(for_tags(repository)))
    return {};
  return fail(Code::kDenied,
              "{} stands for a repository of an upstream, so nothing can be pushed or restored to it; push to the "
              "upstream or under another name. `kraken cache drop` brings back a deleted tag of the upstream",
              name);
}

std::set<std::string> Backends::upstream_prefixes() const {
  std::set<std::string> prefixes{std::string(kUpstreamSelector)};
  for (const Place* place : places())
    if (!place->strip_prefix.empty()) prefixes.insert(place->strip_prefix);
  return prefixes;
}

std::vector<std::pair<const Place*, std::string>> Backends::setup_failures() const {
  std::vector<std::pair<const Place*, std::string>> failures;
  for (const Entry* entry : all_entries()) {
    if (entry->deferred == nullptr) continue;
    if (const auto backend = entry->deferred->get(); !backend)
      failures.emplace_back(&*entry->place,
                            fmt::format("{} is down: {}", entry->place->title(), backend.error().detail));
  }
  return failures;
}

}  // namespace kraken::backend
