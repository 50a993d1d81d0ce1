#include "storage/backend/layout.h"

#include <fmt/format.h>

#include "src/base/text.h"

namespace kraken::backend {

Layout::Layout(Names names, std::string_view root) : names_(names) {
  root = trim(root, "/");
  if (!root.empty()) root_ = std::string(root) + "/";
}

Layout Layout::upstream(std::string_view stripped, bool has_library) {
  Layout layout(Names::kUpstream, stripped);
  layout.has_library_ = has_library;
  return layout;
}

std::string Layout::upstream_name(std::string_view name) const {
  name = name.substr(0, name.find(':'));  // stock's namespaces may have a tag
  if (name.starts_with(kUpstreamSelector)) name.remove_prefix(name.find('/') + 1);
  if (name.starts_with(root_)) name.remove_prefix(root_.size());
  const bool is_official = has_library_ && name.find('/') == std::string_view::npos;
  return (is_official ? "library/" : "") + std::string(name);
}

std::string Layout::repository_folder(const Repository& repository) const {
  return root_ + (has_links() ? "docker/registry/v2/repositories/" : "_kraken/") + repository.str();
}

std::string Layout::blob(std::string_view name, const Digest& digest) const {
  const std::string hex = digest.hex();
  if (names_ == Names::kUpstream) return fmt::format("{}/blobs/{}", upstream_name(name), digest);
  if (names_ == Names::kPlain) return root_ + hex;
  return fmt::format("{}docker/registry/v2/blobs/sha256/{}/{}/data", root_, hex.substr(0, 2), hex);
}

std::string Layout::tag(const Repository& repository, const TagName& tag) const {
  if (names_ == Names::kUpstream) return fmt::format("{}/manifests/{}", upstream_name(repository.str()), tag);
  if (names_ == Names::kPlain) return fmt::format("{}{}:{}", root_, repository, tag);
  return tag_folder(repository, tag) + "current/link";
}

std::string Layout::tags(const Repository& repository) const {
  if (names_ == Names::kUpstream) return upstream_name(repository.str()) + "/tags/";
  if (names_ == Names::kPlain) return root_ + repository.str() + ":";
  return repository_folder(repository) + "/_manifests/tags/";
}

std::string Layout::repositories(std::string_view folder) const {
  const std::string_view above = names_ == Names::kDocker ? "docker/registry/v2/repositories/" : "";
  return fmt::format("{}{}{}{}", root_, above, folder, folder.empty() ? "" : "/");
}

std::string Layout::tag_folder(const Repository& repository, const TagName& tag) const {
  return fmt::format("{}/_manifests/tags/{}/", repository_folder(repository), tag);
}

std::string Layout::manifest_links(const Repository& repository) const {
  return repository_folder(repository) + "/_manifests/revisions/";
}

std::string Layout::manifest_link(const Repository& repository, const Digest& digest) const {
  if (names_ == Names::kUpstream) return fmt::format("{}/manifests/{}", upstream_name(repository.str()), digest);
  return fmt::format("{}sha256/{}/link", manifest_links(repository), digest.hex());
}

std::string Layout::layer_link(const Repository& repository, const Digest& digest) const {
  return fmt::format("{}/_layers/sha256/{}/link", repository_folder(repository), digest.hex());
}

std::string Layout::tag_link(const Repository& repository, const TagName& tag, const Digest& digest) const {
  return fmt::format("{}index/sha256/{}/link", tag_folder(repository, tag), digest.hex());
}

std::string Layout::referrers(const Repository& repository, const DigestName& subject) const {
  if (names_ == Names::kUpstream)
    return fmt::format("{}/referrers/{}/", upstream_name(repository.str()), subject.str());
  return fmt::format("{}_kraken/{}/_referrers/{}/", root_, repository, subject.key().hex());
}

std::string Layout::deletion_marker(const Repository& repository, const Digest& digest) const {
  return fmt::format("{}_kraken/{}/_deleted/{}", root_, repository, digest.hex());
}

std::string Layout::version(const Repository& repository, const TagName& tag, const Digest& manifest) const {
  return fmt::format("{}_kraken/{}/_versions/{}", root_, repository,
                     tag.str().empty() ? "manifests/" + manifest.hex() : "tags/" + tag.str());
}

std::string Layout::alias(const DigestName& name) const { return aliases() + name.key().hex(); }

}  // namespace kraken::backend
