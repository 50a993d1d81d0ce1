#pragma once
// What agents ask of the build-index: tags, lists of names, and what a name stands for. Threads: plain values.

#include <set>

#include "src/api/codec.h"
#include "src/core/digest_name.h"
#include "src/core/names.h"
#include "src/core/pull.h"

namespace kraken::api {

/// What a reader of tags wants while no quorum answers. Its values are those of `agent.tags` and `node.tags`.
inline constexpr const char* kTagsHeader = "Kraken-Tags";
/// Asks a node to enclose a tag's manifest. Its value is the digest of the one that the agent has, or "none".
inline constexpr const char* kKnownManifestHeader = "Kraken-Known-Manifest";
inline constexpr std::size_t kEnclosedBytesMax = 32U << 10;
/// The SHA-512 by which a tag's manifest was pushed.
inline constexpr const char* kPushedAsHeader = "Kraken-Pushed-As";
inline constexpr const char* kTagTraitsHeader = "Kraken-Tag-Traits";

struct TagQuery {
  UberText<QualifiedTag> tag{};
  Flag stale{};     // a replica's value will do
  Flag upstream{};  // what the upstream has under a tag that hides it
  std::string_view rule{}, known_manifest{};
  void fields(this auto& s, auto each) { KR_REQUIRED(tag) KR_SPARSE(stale, upstream) }
  void headers(this auto& s, auto each) {
    each(kTagsHeader, s.rule);
    each(kKnownManifestHeader, s.known_manifest);
  }
};

/// A digest, and after a newline its manifest if the node encloses it.
struct DigestAndManifest {
  Digest digest{};
  std::string manifest{};

  /// Drops a manifest that does not match the digest.
  static Result<DigestAndManifest> parse(std::string_view text);
  std::string str() const { return manifest.empty() ? digest.str() : digest.str() + "\n" + manifest; }
};

struct TagReply {
  DigestAndManifest body{};
  std::optional<DigestName> pushed_as{};
  std::string traits{};  // TagTraits
  void headers(this auto& s, auto each) {
    each(kPushedAsHeader, s.pushed_as);
    each(kTagTraitsHeader, s.traits);
  }
};

struct TagListQuery {
  Repository repository{};
  std::size_t limit = 0;
  std::string offset{};  // the last name of the page before
  std::string_view rule{};
  void fields(this auto& s, auto each) { KR_REQUIRED(repository, limit) KR_SPARSE(offset) }
  void headers(this auto& s, auto each) { each(kTagsHeader, s.rule); }
};

/// Uber Kraken's form of a list.
struct TagListing {
  struct Links {
    std::string next{};
    void fields(this auto& s, auto each) { KR_NULLABLE(next) }
  };
  Links links{};
  std::vector<std::string> result{};
  void fields(this auto& s, auto each) {
    each("Links", s.links, Presence::kNullable);
    KR_NULLABLE(result)
  }
};

struct MirrorQuery {
  Repository name{};
  std::string ns{};  // the registry's host, as containerd sends it
  void fields(this auto& s, auto each) { KR_REQUIRED(name) KR_ADDED(ns) }
};

/// The registries for which a host's runtime should ask its agent.
struct MirroredRegistries {
  std::set<std::string> names{};  // of the cluster itself
  std::set<std::string> registries{}, upstreams{};
  bool rejects_unknown = false;
  void fields(this auto& s, auto each) { KR_REQUIRED(names, registries, rejects_unknown, upstreams) }
};

// The rest is of the OCI distribution API.

struct OciPage {
  std::size_t n = 0;
  std::string last{};
  void fields(this auto& s, auto each) { KR_REQUIRED(n) KR_SPARSE(last) }
};

struct OciTagsQuery {
  Repository name{};
  std::size_t n = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(name, n) }
};

struct OciCatalog {
  std::vector<std::string> repositories{};
  void fields(this auto& s, auto each) { KR_NULLABLE(repositories) }
};

struct ReferrersQuery {
  Repository name{};
  DigestName digest = Digest();
  std::optional<DigestName> last{};
  void fields(this auto& s, auto each) { KR_REQUIRED(name, digest) KR_SPARSE(last) }
};

struct ManifestQuery {
  Repository name{};
  Digest reference{};
  bool is_pull = false;  // although the request is a HEAD
  void fields(this auto& s, auto each) { KR_REQUIRED(name, reference) }
  void headers(this auto& s, auto each) { each(kPullHeader, s.is_pull); }
};

struct ManifestType {
  std::string media_type{};
  void headers(this auto& s, auto each) { each("Content-Type", s.media_type); }
};

}  // namespace kraken::api
