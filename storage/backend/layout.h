#pragma once
// Under which keys a backend has what: the folders of a docker registry, as stock Kraken names them, or the plain
// names. A docker registry on the same storage finds a manifest or a layer only by the links of its repository, so
// those are written as well. Of an upstream registry: what follows /v2/ in its URLs. Threads: plain values.

#include <string>

#include "src/core/digest.h"
#include "src/core/digest_name.h"
#include "src/core/names.h"

namespace kraken::backend {

/// A repository named ns--<host>/<name> is <name> at that upstream, where <name> alone belongs to another backend.
inline constexpr std::string_view kUpstreamSelector = "ns--";

class Layout {
 public:
  enum class Names : std::uint8_t { kDocker, kPlain, kUpstream };

  /// `root`: what every key begins with; slashes around it mean nothing.
  Layout(Names names, std::string_view root);
  /// Of an upstream: `stripped` is taken off the front of repositories, and those of one part are below library/, as
  /// Docker Hub has them.
  static Layout upstream(std::string_view stripped, bool has_library);

  /// `name`: of the repository, or whatever namespace stock's clients give. Only an upstream keeps blobs by repository.
  std::string blob(std::string_view name, const Digest& digest) const;
  /// Its value is the manifest's digest as text.
  std::string tag(const Repository& repository, const TagName& tag) const;

  /// The name of a repository at the upstream.
  std::string upstream_name(std::string_view name) const;
  /// What all keys begin with. For an upstream: the prefix that is stripped from repositories.
  const std::string& root() const { return root_; }
  /// Its value is the id of the cluster that alone keeps things below the root. No repository can have this name.
  std::string owner() const { return root_ + "_kraken_owner"; }

  /// What the tags' names follow (Backend::names).
  std::string tags(const Repository& repository) const;
  /// What the names of the folders below a repository, or a part of its name, follow; "": of the first ones. Among
  /// plain names are tags besides, each behind its repository and a colon.
  std::string repositories(std::string_view folder) const;
  /// An upstream says only which tags a repository has.
  bool lists_repositories() const { return names_ != Names::kUpstream; }

  /// Whether this is a docker registry's layout. The plain one has manifest and layer links too, below _kraken/, but no
  /// tag folders. A link's value is its digest as text.
  bool has_links() const { return names_ == Names::kDocker; }
  std::string manifest_link(const Repository& repository, const Digest& digest) const;
  std::string layer_link(const Repository& repository, const Digest& digest) const;
  /// What all keys of a tag begin with.
  std::string tag_folder(const Repository& repository, const TagName& tag) const;
  /// By which a docker registry knows what a tag once named.
  std::string tag_link(const Repository& repository, const TagName& tag, const Digest& digest) const;
  /// What the links to a repository's manifests begin with. Stock Kraken writes none.
  std::string manifest_links(const Repository& repository) const;

  // What a docker registry's layout cannot express (docs/formats/backend.md).
  /// What the hexadecimal digests of a subject's referrers follow (Backend::names).
  std::string referrers(const Repository& repository, const DigestName& subject) const;
  /// Exists once the manifest has been deleted. A manifest link overrides it.
  std::string deletion_marker(const Repository& repository, const Digest& digest) const;
  /// Dates the last change of a tag, or without one the manifest's delete.
  std::string version(const Repository& repository, const TagName& tag, const Digest& manifest) const;
  /// What the keys of SHA-512 names follow (Backend::names).
  std::string aliases() const { return root_ + "_kraken/_aliases/"; }
  /// Its value is the SHA-256 of the same content.
  std::string alias(const DigestName& name) const;

 private:
  std::string repository_folder(const Repository& repository) const;

  Names names_;
  std::string root_;  // "", or with a slash at its end; of an upstream, what is stripped
  bool has_library_ = false;
};

}  // namespace kraken::backend
