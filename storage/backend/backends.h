#pragma once
// Which backend keeps what: the entries of the configuration, ready for use. The first entry whose pattern is found in
// a name counts, as in stock Kraken; where it is one that keeps nothing, no later one is looked at. Threads: any.

#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.h"
#include "storage/backend/backend.h"
#include "storage/backend/layout.h"
#include "storage/backend/pauses.h"
#include "storage/backend/registry/lent_secrets.h"

namespace kraken::http {
class Client;
}

namespace kraken::net {
class FilePool;
}

namespace kraken::backend {

class HubCatalog;
class SecretCheck;
struct HubLink;

struct LinkValue {
  Digest digest;
  bool is_confirmed = true;  // false: the upstream is a cache too, and warns that this may be old
};

/// A backend as the cluster uses it.
struct Place {
  std::string name;  // by which blobs' records know it; with a '~' in front it may lose what it has
  bool is_written;   // else it is an upstream, from which is only read
  bool keeps_blobs;  // for which its entry counts
  bool keeps_tags;
  bool must_ready;  // a node is not ready while it does not answer
  Layout layout;
  std::unique_ptr<Backend> backend;
  bool deletes = true;      // else what is deleted here stays there, and is hidden
  bool purges = false;      // blobs that were collected are deleted there too
  bool has_shadow = false;  // writes go to a second store as well, of which a read proves nothing
  /// Null unless pull secrets pass through. After an error, they cannot be checked.
  Result<std::shared_ptr<SecretCheck>> secret_check = nullptr;
  bool keeps_deleted_tags = false;  // cached tags stay when this upstream deletes them
  std::string strip_prefix = {};    // of an upstream; nothing is pushed below it
  bool is_durable() const { return is_written && !name.starts_with('~'); }
  /// The digest that is stored as text under `key`.
  net::Task<Digest> link(std::string key) const;
  net::Task<LinkValue> read_link(std::string key) const;
  net::Task<bool> has(std::string key) const;
  /// The manifest that it names under a tag. kCorrupt: what stands there is no digest. A kNotFound that
  /// `is_refusal` proves no deletion: the upstream denies access, or something else has answered in its place.
  net::Task<Digest> tag(Repository repository, TagName tag) const;
  /// Of what it could keep and nobody has: to be asked whether it answers.
  std::string absent_key() const;
  /// For people.
  std::string title() const { return "backend " + name.substr(name.starts_with('~') ? 1 : 0); }
};

class Backends {
 public:
  /// None.
  Backends();
  /// `client` and `files` outlive it. An entry whose files are missing is down until its setup succeeds.
  static Backends make(const config::NodeConfig& config, http::Client& client, net::FilePool& files);
  /// One place for whatever matches the pattern: of whoever has no configuration.
  static Backends one(const std::string& pattern, std::unique_ptr<const Place> place);
  Backends(Backends&&) noexcept;
  Backends& operator=(Backends&&) noexcept;
  ~Backends();

  /// Null: none keeps blobs of this namespace, which is a repository, or whatever stock's clients name.
  const Place* for_blobs(std::string_view name) const;
  /// Null: none keeps this tag.
  const Place* for_tag(const Repository& repository, const TagName& tag) const;
  /// All that keep some tags, each once.
  std::vector<const Place*> for_tags() const;
  /// As blobs' records have it.
  const Place* named(std::string_view name) const;
  /// Null: none keeps tags of this repository, as far as its name tells.
  const Place* for_tags(const Repository& repository) const;
  /// The name in this cluster of `repository` at the upstream `host`. None: no entry names that host. kNotFound: its
  /// entries do not cover the repository.
  Result<std::optional<Repository>> mirror_of(std::string_view host, const Repository& repository) const;
  /// kDenied: the name stands for an upstream's repository, by `ns--HOST/` or by its `strip_prefix`.
  Result<> check_writable(const Repository& repository) const;
  /// Each name that `check_writable` refuses begins with one of these.
  std::set<std::string> upstream_prefixes() const;
  /// One message for each backend that cannot be set up.
  std::vector<std::pair<const Place*, std::string>> setup_failures() const;
  /// Of all backends.
  const Pauses& pauses() const { return pauses_; }
  bool empty() const { return places().empty(); }
  std::vector<const Place*> places() const;
  /// The hosts that `mirror_of` knows.
  std::set<std::string> upstream_hosts() const;
  /// Replaces the upstreams of registry.mirrors, and reads their files. For one host, a backend wins over a mirror with
  /// settings, and that over a bare one. A replaced place stays valid for the requests that use it. Blocks.
  /// REQUIRES: made by `make`; one caller at a time.
  void set_mirrors(const config::NodeConfig::Registry& settings);
  /// Whether there has been a place since the start. It is cheaper than `empty`.
  bool is_used() const;
  /// Whether passthrough has been configured since the start.
  bool has_passthrough() const;
  /// `catalog` outlives every request to a hub. REQUIRES: made by `make`.
  void set_hub_catalog(HubCatalog& catalog);
  /// REQUIRES: it has been set.
  const HubCatalog& hub_catalog() const;
  LentSecrets& secrets() const { return *secrets_; }
  /// The upstream that decides who may read the repository. Null: the cluster's rules alone do.
  const Place* passthrough_of(const Repository& repository) const;
  /// Whether it belongs to an upstream that is read without credentials, under a name that nobody may push to.
  bool is_public(const Repository& repository) const;

  /// Hears of each tag lookup and blob fetch. Set before the first request.
  std::function<void(const std::string& repository)> on_upstream_request = [](const std::string&) {};

 private:
  struct Entry;
  struct Mirrored;
  enum class Content : std::uint8_t { kBlobs, kTags, kBoth };
  void add(const config::Backend& entry, Content content, http::Client& client, net::FilePool& files,
           std::size_t nodes);
  /// Reuses an earlier entry, with its logins and connections, unless the mirror's settings or files have changed.
  const Entry& entry_of(const config::Mirror& mirror, bool passthrough_by_default);
  /// The first match among the configured entries, then among the mirrors.
  const Place* find(const auto& is_wanted) const;
  std::vector<const Entry*> all_entries() const;

  std::unique_ptr<Mirrored> mirrored_;
  std::shared_ptr<HubLink> hub_link_;
  Pauses pauses_;
  std::shared_ptr<LentSecrets> secrets_ = std::make_shared<LentSecrets>();
  std::vector<std::unique_ptr<http::Client>> clients_;  // of entries with a limited bandwidth
  std::vector<Entry> entries_;                          // in their order
  std::vector<std::unique_ptr<const Place>> places_;
};

}  // namespace kraken::backend
