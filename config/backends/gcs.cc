#include "config/backends/gcs.h"

#include <fmt/format.h>

#include "config/as.h"

namespace kraken::config {

Fields fields(GcsBackend& gcs) {
  return {
      {"username", as::text(gcs.username), "Selects credentials from Uber Kraken's `auth` section."},
      {"bucket", as::text(gcs.bucket), "Name of the bucket."},
      {"endpoint", as::text(gcs.endpoint), "Address of the service, if it is not Google's."},
      root_directory_field(gcs.root_directory),
      {"upload_part_size", as::bytes(gcs.upload_part_size), "Size of each part of an upload."},
      name_path_field(gcs.name_path),
      {"key_style", as::choice(gcs.key_style, {"", "docker", "kraken"}),
       "Form of the object names. If empty, the form found in the bucket."},
      {"credentials", as::choice(gcs.credentials, {"", "key", "instance", "web_identity"}),
       "Source of the credentials."},
      {"access_blob", as::secret(gcs.access_blob.text), "Service account key, as JSON."},
      {"access_file", as::path(gcs.access_file), "File with that key."},
  };
}

BackendCheck check(GcsBackend& gcs, const std::string&) {
  // "/root" and "root" are one place.
  const std::string_view root =
      std::string_view(gcs.root_directory).substr(gcs.root_directory.starts_with('/') ? 1 : 0);
  BackendCheck out{.name = fmt::format("gcs:{}/{}", gcs.bucket, root), .wrong = {}};
  if (gcs.bucket.empty()) out.wrong.emplace_back("of type gcs requires `bucket`");
  out.web_address("endpoint", gcs.endpoint);
  if (gcs.upload_part_size == 0) gcs.upload_part_size = GcsBackend().upload_part_size;
  if (gcs.credentials == "instance" && !(gcs.access_blob.text.empty() && gcs.access_file.empty()))
    out.wrong.emplace_back("of type gcs sets both a key and `credentials: instance`; remove one");
  if (!gcs.access_blob.text.empty() && !gcs.access_file.empty())
    out.wrong.emplace_back("of type gcs sets both access_blob and access_file; remove one");
  return out;
}

}  // namespace kraken::config
