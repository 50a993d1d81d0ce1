#include "storage/backend/s3/s3_xml.h"

#include <pugixml.hpp>
#include <sstream>

#include "http/url.h"

namespace kraken::backend::s3_xml {
namespace {

/// The root element if it has this name, else an empty node, whose children are empty too.
pugi::xml_node root_of(pugi::xml_document& document, std::string_view xml, const char* name) {
  if (!document.load_buffer(xml.data(), xml.size(), pugi::parse_default, pugi::encoding_utf8)) return {};
  return document.child(name);
}

}  // namespace

std::optional<Refusal> parse_refusal(std::string_view xml) {
  pugi::xml_document document;
  pugi::xml_node error = root_of(document, xml, "Error");
  if (!error) error = document.child("ErrorResponse").child("Error");
  if (!error) return std::nullopt;
  return Refusal{error.child_value("Code"), error.child_value("Message")};
}

Result<RoleCredentials> parse_role_credentials(std::string_view xml) {
  pugi::xml_document document;
  const pugi::xml_node given = root_of(document, xml, "AssumeRoleWithWebIdentityResponse")
                                   .child("AssumeRoleWithWebIdentityResult")
                                   .child("Credentials");
  RoleCredentials out{.access_key_id = given.child_value("AccessKeyId"),
                      .secret_access_key = given.child_value("SecretAccessKey"),
                      .session_token = given.child_value("SessionToken"),
                      .expiration = given.child_value("Expiration")};
  if (out.access_key_id.empty() || out.secret_access_key.empty())
    return fail(Code::kProtocol, "the response has no role credentials");
  return out;
}

Result<Page> parse_page(std::string_view xml) {
  pugi::xml_document document;
  const pugi::xml_node list = root_of(document, xml, "ListBucketResult");
  if (!list) return fail(Code::kProtocol, "the response is not an object listing");
  // Escaped as asked for, since XML cannot hold every key; a look-alike may not know of that.
  const bool is_escaped = std::string_view(list.child_value("EncodingType")) == "url";
  Page page;
  const auto read_into = [&](std::vector<std::string>& out, const char* element, const char* value) -> Result<> {
    for (const pugi::xml_node node : list.children(element)) {
      std::string text = node.child_value(value);
      if (is_escaped) {
        KR_TRY(text, http::query_unescape(text));
      }
      out.push_back(std::move(text));
    }
    return {};
  };
  KR_CHECK(read_into(page.keys, "Contents", "Key"));
  for (const pugi::xml_node object : list.children("Contents"))
    if (const pugi::xml_node size = object.child("Size")) page.sizes.push_back(size.text().as_ullong());
  KR_CHECK(read_into(page.folders, "CommonPrefixes", "Prefix"));
  if (std::string_view(list.child_value("IsTruncated")) != "true") return page;
  page.next = list.child_value("NextContinuationToken");
  if (page.next.empty()) return fail(Code::kProtocol, "the object listing is truncated but has no continuation token");
  return page;
}

Result<UploadsPage> parse_uploads(std::string_view xml) {
  pugi::xml_document document;
  const pugi::xml_node list = root_of(document, xml, "ListMultipartUploadsResult");
  if (!list) return fail(Code::kProtocol, "the response is not a multipart upload listing");
  UploadsPage page;
  for (const pugi::xml_node upload : list.children("Upload"))
    page.uploads.push_back({.key = upload.child_value("Key"),
                            .id = upload.child_value("UploadId"),
                            .begun = upload.child_value("Initiated")});
  if (std::string_view(list.child_value("IsTruncated")) != "true") return page;
  page.next_key = list.child_value("NextKeyMarker");
  page.next_id = list.child_value("NextUploadIdMarker");
  return page;
}

Result<std::string> parse_upload_id(std::string_view xml) {
  pugi::xml_document document;
  std::string id = root_of(document, xml, "InitiateMultipartUploadResult").child_value("UploadId");
  if (id.empty()) return fail(Code::kProtocol, "the server returned no ID for the multipart upload");
  return id;
}

bool is_completion(std::string_view xml) {
  pugi::xml_document document;
  // By the object's ETag: look-alikes name the element around it as they like.
  if (!document.load_buffer(xml.data(), xml.size(), pugi::parse_default, pugi::encoding_utf8)) return false;
  return document.document_element().child("ETag") && !document.child("Error");
}

std::string completion(std::span<const std::string> etags) {
  pugi::xml_document document;
  pugi::xml_node root = document.append_child("CompleteMultipartUpload");
  for (unsigned number = 1; const std::string& etag : etags) {
    pugi::xml_node part = root.append_child("Part");
    part.append_child("PartNumber").text() = number++;
    part.append_child("ETag").text() = etag.c_str();
  }
  std::ostringstream out;
  document.save(out, "", pugi::format_raw | pugi::format_no_declaration);
  return std::move(out).str();
}

}  // namespace kraken::backend::s3_xml
