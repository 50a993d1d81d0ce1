#include "config/backends/gcs.h"

#include <fmt/format.h>

namespace kraken::config {

BackendCheck check(GcsBackend& gcs, const std::string&) {
  // "/root" and "root" are one place.
  const std::string_view root =
      std::string_view(gcs.root_directory).substr(gcs.root_directory.starts_with('/') ? 1 : 0);
  BackendCheck out{.name = fmt::format("gcs:{}/{}", gcs.bucket, root), .wrong = {}};
  if (gcs.bucket.empty()) out.wrong.emplace_back("of type gcs requires `bucket`");
  out.web_address("endpoint", gcs.endpoint);
  if (gcs.upload_part_size == 0) gcs.upload_part_size = GcsBackend().upload_part_size;
  if (!gcs.key_style.empty() && gcs.key_style != "docker" && gcs.key_style != "kraken")
    out.wrong.push_back(fmt::format("has the invalid key_style \"{}\"; use docker or kraken", gcs.key_style));
  out.choice("gcs", "credentials", gcs.credentials, {"key", "instance", "web_identity"});
  if (gcs.credentials == "instance" && !(gcs.access_blob.text.empty() && gcs.access_file.empty()))
    out.wrong.emplace_back("of type gcs sets both a key and `credentials: instance`; remove one");
  if (!gcs.access_blob.text.empty() && !gcs.access_file.empty())
    out.wrong.emplace_back("of type gcs sets both access_blob and access_file; remove one");
  return out;
}

}  // namespace kraken::config
