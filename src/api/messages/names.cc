#include "src/api/messages/names.h"

#include "src/base/json_fields.h"

namespace kraken::api {

Result<DigestAndManifest> DigestAndManifest::parse(std::string_view text) {
  DigestAndManifest parsed;
  KR_TRY(parsed.digest, Digest::parse(text.substr(0, text.find_first_of("\r\n"))));
  const std::size_t line_end = text.find('\n');
  const std::string_view rest = line_end == std::string_view::npos ? "" : text.substr(line_end + 1);
  if (!rest.empty() && Digest::of(rest) == parsed.digest) parsed.manifest = rest;
  return parsed;
}

}  // namespace kraken::api

namespace kraken {

KR_MESSAGES(api::TagListing, api::MirroredRegistries, api::OciCatalog)

}  // namespace kraken
