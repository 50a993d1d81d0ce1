#include "storage/backend/hdfs/hdfs_json.h"

#include <nlohmann/json.hpp>

namespace kraken::backend::hdfs_json {
namespace {

using Json = nlohmann::json;

/// Null where the text is not JSON.
Json parsed(std::string_view text) {
  Json json = Json::parse(text, nullptr, false);
  return json.is_discarded() ? Json() : json;
}

/// Null where there is no such member.
const Json& member(const Json& of, const char* name) {
  static const Json none;
  const auto found = of.find(name);
  return found == of.end() ? none : *found;
}

std::string text(const Json& of, const char* name) {
  const Json& value = member(of, name);
  return value.is_string() ? value.get<std::string>() : "";
}

std::uint64_t number(const Json& of, const char* name) {
  const Json& value = member(of, name);
  return value.is_number_unsigned() ? value.get<std::uint64_t>() : 0;
}

Status status_of(const Json& json) {
  return {.name = text(json, "pathSuffix"),
          .is_folder = text(json, "type") == "DIRECTORY",
          .bytes = number(json, "length"),
          .modified_ms = number(json, "modificationTime")};
}

}  // namespace

std::optional<Refusal> parse_refusal(std::string_view json) {
  const Json whole = parsed(json);
  const Json& refusal = member(whole, "RemoteException");
  if (!refusal.is_object()) return std::nullopt;
  const std::string message = text(refusal, "message");
  return Refusal{.exception = text(refusal, "exception"), .message = message.substr(0, message.find('\n'))};
}

Result<Status> parse_status(std::string_view json) {
  const Json whole = parsed(json);
  const Json& status = member(whole, "FileStatus");
  if (!member(status, "length").is_number_unsigned())
    return fail(Code::kProtocol, "invalid HDFS file status; check that the server is WebHDFS");
  return status_of(status);
}

Result<Listing> parse_listing(std::string_view json) {
  const Json whole = parsed(json);
  // A part of a folder, or all of it.
  const Json& part = member(whole, "DirectoryListing");
  const Json& outer = part.is_null() ? whole : member(part, "partialListing");
  const Json& entries = member(member(outer, "FileStatuses"), "FileStatus");
  if (!entries.is_array())
    return fail(Code::kProtocol, "invalid HDFS directory listing; check that the server is WebHDFS");
  Listing listing;
  for (const Json& entry : entries) listing.entries.push_back(status_of(entry));
  if (number(part, "remainingEntries") > 0 && !listing.entries.empty()) listing.next = listing.entries.back().name;
  return listing;
}

bool is_done(std::string_view json) {
  if (json.empty()) return true;
  const Json whole = parsed(json);
  const Json& done = member(whole, "boolean");
  return done.is_boolean() && done.get<bool>();
}

}  // namespace kraken::backend::hdfs_json
