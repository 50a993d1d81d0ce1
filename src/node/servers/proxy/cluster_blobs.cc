#include "src/node/servers/proxy/cluster_blobs.h"

#include "src/node/peers/relay.h"
#include "src/node/blobs/receiving/uploads.h"
#include "src/node/blobs/service.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/blobs/upkeep/placement.h"

namespace kraken::proxy {

net::Task<UploadId> ClusterBlobs::start(Repository repository, std::string user) {
  blobs::UploadHints hints;
  hints.user = std::move(user);
  hints.is_metered = true;
  hints.repository = std::move(repository);
  return blobs_.uploads.start_upload(std::move(hints));
}

net::Task<UploadId> ClusterBlobs::start_manifest(Repository repository) {
  blobs::UploadHints hints;
  hints.reserve = blob::Reserve::kUsed;
  hints.repository = std::move(repository);
  return blobs_.uploads.start_upload(std::move(hints));
}

net::Task<UploadId> ClusterBlobs::start_sha512(Repository repository, std::string user) {
  blobs::UploadHints hints;
  hints.user = std::move(user);
  hints.is_metered = true;
  hints.repository = std::move(repository);
  hints.sha512 = true;
  return blobs_.uploads.start_upload(std::move(hints));
}

net::Task<> ClusterBlobs::start_elsewhere(http::Exchange& exchange) {
  if (peers::was_forwarded(exchange.request())) co_return fail(Code::kDiskFull, "the disk of {} is full", self_);
  KR_CO_TRY(const std::string label, co_await blobs_.disk.room_elsewhere());
  const auto address = addresses_(label);
  if (!address) co_return fail(Code::kUnavailable, "{} has just left the ring", label);
  co_return co_await peers::forward(exchange, client_, *address);
}

bool ClusterBlobs::has_failed() const { return !blobs_.disk.failure().empty(); }

Result<> ClusterBlobs::check(const Repository& repository, const UploadId& id) const {
  if (!blobs_.members_only() || blobs_.uploads.is_upload_of(repository, id)) return {};
  return fail(Code::kNotFound, "upload {} not found on this node", id.str());
}

net::Task<std::uint64_t> ClusterBlobs::status(Repository repository, UploadId id) {
  KR_CO_CHECK(check(repository, id));
  co_return blobs_.uploads.upload_bytes(id);
}

net::Task<std::uint64_t> ClusterBlobs::append(Repository repository, UploadId id, std::optional<std::uint64_t> offset,
                                              std::optional<std::uint64_t> length, http::BodyReader body) {
  KR_CO_CHECK(check(repository, id));
  co_return co_await blobs_.uploads.append(id, offset, length, std::move(body));
}

net::Task<> ClusterBlobs::append_last(Repository repository, UploadId id, DigestName digest, std::optional<std::uint64_t> offset,
                                      std::optional<std::uint64_t> length, http::BodyReader body) {
  KR_CO_CHECK(check(repository, id));
  co_return co_await blobs_.uploads.append_last(id, std::move(digest), offset, length, std::move(body));
}

net::Task<> ClusterBlobs::finish(Repository repository, UploadId id, DigestName digest) {
  KR_CO_CHECK(check(repository, id));
  KR_CO_CHECK(co_await blobs_.uploads.commit(id, std::move(digest)));
  co_return Result<>{};
}

net::Task<> ClusterBlobs::cancel(Repository repository, UploadId id) {
  KR_CO_CHECK(check(repository, id));
  co_return co_await blobs_.uploads.cancel_upload(id);
}

net::Task<bool> ClusterBlobs::mount(Repository repository, Digest digest, std::optional<Repository> from) {
  return blobs_.placement.mount(std::move(repository), digest, std::move(from));
}

net::Task<std::vector<Repository>> ClusterBlobs::members(Digest digest) { return metadata_.blobs.get_members(digest); }

net::Task<> ClusterBlobs::remove(Repository repository, Digest digest) {
  return metadata_.blobs.remove_in(std::move(repository), digest);
}

bool ClusterBlobs::is_local(UploadId id) const {
  const auto owner = blobs_.uploads.session_owner(id);
  return !owner || *owner == self_;  // nobody's is looked for here, and not found
}

net::Task<> ClusterBlobs::forward(http::Exchange& exchange, UploadId id) {
  const auto owner = blobs_.uploads.session_owner(id);
  const auto address = owner ? addresses_(*owner) : std::nullopt;
  if (!address || peers::was_forwarded(exchange.request()))
    co_return fail(Code::kNotFound, "upload {} not found on any node", id.str());
  co_return co_await peers::forward(exchange, client_, *address);
}

}  // namespace kraken::proxy
