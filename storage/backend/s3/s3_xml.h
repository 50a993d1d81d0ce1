#pragma once
// The XML that S3 speaks, as far as it is used here. Neither a document type nor an entity of its own is ever followed.
// Errors: kProtocol, this is not what S3 answers. Threads: pure functions.

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/error.h"
#include "storage/backend/sorted_keys.h"

namespace kraken::backend::s3_xml {

struct Refusal {
  std::string code;  // one of S3's, such as "NoSuchKey"
  std::string message;
};
/// Of S3 or STS. Nothing where the text is no <Error>, as where a proxy answered.
std::optional<Refusal> parse_refusal(std::string_view xml);

/// What STS gives to a role.
struct RoleCredentials {
  std::string access_key_id;
  std::string secret_access_key;
  std::string session_token;
  std::string expiration;  // begins with TimeForm::kDateTime
};
Result<RoleCredentials> parse_role_credentials(std::string_view xml);

using Page = KeyPage;
Result<Page> parse_page(std::string_view xml);

/// An upload in parts that has not ended.
struct Upload {
  std::string key;
  std::string id;
  std::string begun;  // begins with TimeForm::kDateTime
};
struct UploadsPage {
  std::vector<Upload> uploads;
  std::string next_key;  // what continues the list, with next_id; "": this was all
  std::string next_id;
};
Result<UploadsPage> parse_uploads(std::string_view xml);

/// The id of an upload that was begun.
Result<std::string> parse_upload_id(std::string_view xml);
/// Whether the upload is complete. S3 says 200 before it knows, so that only this text tells.
bool is_completion(std::string_view xml);
/// What completes an upload: the ETags of its parts, in their order.
std::string completion(std::span<const std::string> etags);

}  // namespace kraken::backend::s3_xml
