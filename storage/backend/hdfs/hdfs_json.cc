#include "storage/backend/hdfs/hdfs_json.h"

#include "src/base/json_fields.h"

namespace kraken::backend::hdfs_json {
namespace {

struct RefusalReply {
  struct Exception {
    std::string exception{}, message{};
    void fields(this auto& s, auto each) { KR_NULLABLE(exception, message) }
  };
  Exception exception{};
  void fields(this auto& s, auto each) { each("RemoteException", s.exception, Presence::kRequired); }
};

struct FileStatus {
  std::string name{}, type{};
  Lenient<std::optional<std::uint64_t>> length{};
  Lenient<std::uint64_t> modified_ms{};
  void fields(this auto& s, auto each) {
    each("pathSuffix", s.name, Presence::kNullable);
    each("modificationTime", s.modified_ms);
    KR_NULLABLE(type, length)
  }
  Status status() const {
    return {.name = name,
            .is_folder = type == "DIRECTORY",
            .bytes = length.value.value_or(0),
            .modified_ms = modified_ms.value};
  }
};

struct StatusReply {
  FileStatus file{};
  void fields(this auto& s, auto each) { each("FileStatus", s.file); }
};

struct FileStatuses {
  std::vector<FileStatus> files{};
  void fields(this auto& s, auto each) { each("FileStatus", s.files, Presence::kRequired); }
};

struct PartialListing {
  FileStatuses statuses{};
  void fields(this auto& s, auto each) { each("FileStatuses", s.statuses, Presence::kRequired); }
};

struct FolderPart {
  PartialListing entries{};
  Lenient<std::uint64_t> remaining{};
  void fields(this auto& s, auto each) {
    each("partialListing", s.entries, Presence::kRequired);
    each("remainingEntries", s.remaining);
  }
};

/// Has all of a folder, or a part of it.
struct ListingReply {
  std::optional<FileStatuses> all{};
  std::optional<FolderPart> part{};
  void fields(this auto& s, auto each) {
    each("FileStatuses", s.all, Presence::kNullable);
    each("DirectoryListing", s.part, Presence::kNullable);
  }
};

struct DoneReply {
  bool boolean = false;
  void fields(this auto& s, auto each) { KR_REQUIRED(boolean) }
};

}  // namespace

std::optional<Refusal> parse_refusal(std::string_view json) {
  const auto reply = parse_message<RefusalReply>(json);
  if (!reply) return std::nullopt;
  const std::string& message = reply->exception.message;
  return Refusal{.exception = reply->exception.exception, .message = message.substr(0, message.find('\n'))};
}

Result<Status> parse_status(std::string_view json) {
  const auto reply = parse_message<StatusReply>(json);
  if (!reply || !reply->file.length.value)
    return fail(Code::kProtocol, "invalid HDFS file status; check that the server is WebHDFS");
  return reply->file.status();
}

Result<Listing> parse_listing(std::string_view json) {
  const auto reply = parse_message<ListingReply>(json);
  if (!reply || (!reply->part && !reply->all))
    return fail(Code::kProtocol, "invalid HDFS directory listing; check that the server is WebHDFS");
  const FileStatuses& statuses = reply->part ? reply->part->entries.statuses : *reply->all;
  Listing listing;
  for (const FileStatus& file : statuses.files) listing.entries.push_back(file.status());
  if (reply->part && reply->part->remaining.value > 0 && !listing.entries.empty())
    listing.next = listing.entries.back().name;
  return listing;
}

bool is_done(std::string_view json) {
  return json.empty() || parse_message<DoneReply>(json).value_or(DoneReply()).boolean;
}

}  // namespace kraken::backend::hdfs_json
