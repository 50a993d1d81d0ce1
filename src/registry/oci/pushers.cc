#include "src/registry/oci/pushers.h"

#include <algorithm>

#include "src/core/pull.h"
#include "src/core/tag_version.h"

namespace kraken::registry {

ReadPurpose purpose_of(const http::Operation& read) {
  using enum ReadPurpose;
  if (read.mirror == http::Operation::Mirror::kUpstream || read.headers.has(kPullHeader)) return kPull;
  const std::string_view tool = read.headers.first("User-Agent");
  if (read.has_push_token || read.headers.has(kClusterHeader) || tool == kPushAgent) return kPush;
  // skopeo sync compares with a GET, under a token for pulling. Docker and Podman never skip a manifest.
  if (read.method != http::Method::kHead) return tool.starts_with("skopeo/") && read.could_push ? kEither : kPull;
  // containerd and BuildKit name the one type that they have.
  const std::string_view accepted = read.headers.first("Accept");
  if (std::ranges::count(accepted, ',') == 1 && accepted.ends_with("*/*")) return kPush;
  if (!read.could_push) return kPull;
  if (tool.starts_with("crane/")) return kPush;  // It pulls with GET, and `crane digest` falls back to that.
  const bool is_copier =
      tool.starts_with("oras") || tool.starts_with("regclient/") || tool.contains("go-containerregistry");
  return is_copier ? kEither : kPull;
}

}  // namespace kraken::registry
