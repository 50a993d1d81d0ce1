#pragma once
// The handlers behind routes.cc, one method an endpoint. Stateless but for the interfaces; shared by all loops.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http/exchange.h"
#include "http/range.h"
#include "src/api/messages/names.h"
#include "src/api/route.h"
#include "src/registry/oci/answers.h"
#include "src/registry/oci/registry.h"

namespace kraken::registry {

/// As a client wrote it: what a put names comes with it.
using NamedReference = std::variant<TagName, DigestName>;

class Handlers {
 public:
  explicit Handlers(Interfaces interfaces) : interfaces_(interfaces) {}

  /// The SHA-256 that the name stands for. kNotFound.
  net::Task<Digest> content_of(DigestName name);

  // What the path names is a type by then: endpoint.h answers what is none.
  net::Task<> get_blob(http::Exchange& exchange, Repository repository, Digest digest);
  net::Task<> head_blob(http::Exchange& exchange, Repository repository, Digest digest);
  net::Task<> delete_blob(http::Exchange& exchange, Repository repository, Digest digest);
  net::Task<> start_upload(http::Exchange& exchange, Repository repository);
  net::Task<> patch_upload(http::Exchange& exchange, Repository repository, UploadId id);
  net::Task<> put_upload(http::Exchange& exchange, Repository repository, UploadId id);
  net::Task<> get_upload(http::Exchange& exchange, Repository repository, UploadId id);
  net::Task<> delete_upload(http::Exchange& exchange, Repository repository, UploadId id);
  net::Task<> get_manifest(http::Exchange& exchange, Repository repository, Reference reference);  // HEAD too
  net::Task<> put_manifest(http::Exchange& exchange, Repository repository, NamedReference reference);
  net::Task<> delete_manifest(http::Exchange& exchange, Repository repository, Reference reference);
  net::Task<> version(http::Exchange& exchange);  // GET /v2/
  net::Task<> list_referrers(http::Exchange& exchange, Repository repository, DigestName subject);  // HEAD too
  net::Task<> get_digest(http::Exchange& exchange, api::ByDigest query);
  net::Task<> get_mirror(http::Exchange& exchange, api::MirrorQuery query);
  net::Task<> list_tags(http::Exchange& exchange, Repository repository);
  net::Task<> catalog(http::Exchange& exchange);

 private:
  /// Takes a blob that another repository has, for the `mount` of this request; false: there is none that it may have.
  net::Task<bool> mount_blob(const http::RequestHead& request, Repository repository, Digest digest);
  /// Of a write, where such are taken.
  Result<std::optional<Replicated>> replicated(const http::RequestHead& request) const {
    return interfaces_.replicas == nullptr ? std::nullopt : parse_replicated(request);
  }
  /// The rest of a write to a tag that another cluster has; `manifest` is there.
  net::Task<> take_tag(http::Exchange& exchange, Repository repository, TagName tag, std::optional<Digest> manifest, Replicated told);
  /// Another cluster asks whether to send an image. 410: a later delete supersedes it. 204: it may.
  net::Task<> check_offer(http::Exchange& exchange, Repository repository, Reference reference, PushStamp push);
  net::Task<> take_delete(http::Exchange& exchange, Repository repository, Reference reference, Replicated told);
  /// Store::check_push, by either kind of name. Ignores a text that is no digest.
  net::Task<> check_push(std::optional<std::string> text);
  net::Task<> send_blob(http::Exchange& exchange, content::Source& source, const Digest& digest);
  /// Several ranges as multipart/byteranges (RFC 9110 §14.6).
  net::Task<> send_parts(http::Exchange& exchange, content::Source& source, http::Headers headers, std::vector<http::Range> ranges);
  net::Task<> push_in_one(http::Exchange& exchange, Repository repository, DigestName digest);
  /// No session could be opened here: another node may have room.
  net::Task<> not_started(http::Exchange& exchange, Error error);
  /// Forwards a request for another node's session; true if it was answered that way.
  net::Task<bool> answered_elsewhere(http::Exchange& exchange, UploadId id);

  Interfaces interfaces_;
};

/// nullopt: the answer was put into `refusal`.
std::optional<Repository> parse_name(const std::string& text, http::Answer& refusal);
std::optional<DigestName> parse_digest(const std::string& text, http::Answer& refusal);
/// A reference with ':' is a digest, anything else a tag.
std::optional<NamedReference> parse_reference(const std::string& text, http::Answer& refusal);
/// What answers call the content whose SHA-256 is `digest`: as the path does, if that names it by a digest.
std::string name_asked(const http::Exchange& exchange, const Digest& digest);
/// As much of what a client sent as an error shows.
std::string shown(const std::string& text);
/// The Link header of a next page, with the name and `ns` that the client used in place of the mirror's name.
std::string link_as_asked(const http::RequestHead& request, std::string link);
/// 404; `reference` as it was asked for.
http::Answer manifest_unknown(const std::string& repository, const std::string& reference);
/// A 404 says the name that was asked for, and so nothing of what others may have.
http::Answer blob_refused(const http::Exchange& exchange, const Error& error);
/// What a Range header asks of `size` bytes: in order, and joined where they overlap. Empty: all of it, as without the
/// header; also for what is malformed and for more than 1,024 ranges. kRangeNotSatisfiable: no byte of them is there.
Result<std::vector<http::Range>> parse_ranges(std::string_view header, std::uint64_t size);
/// What If-Match and If-None-Match make of a read of `value`: 412 or 304, without its content; else 200.
int status_of_read(const http::Headers& headers, const TagValue& value);

}  // namespace kraken::registry
