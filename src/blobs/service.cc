#include "src/blobs/service.h"

#include <algorithm>

#include "src/blobs/counters.h"
#include "src/blobs/impl.h"
#include "src/metadata/lost.h"

namespace kraken::blobs {

Service::Impl::Impl(Options options, const ring::CurrentRing& ring, blob::Store& store, metadata::Client& metadata, Peers& peers,
                    net::Loops& loops)
    : options_(std::move(options)),
      ring_(ring),
      store_(store),
      metadata_(metadata),
      peers_(peers),
      ingest_pool_(options_.ingest_threads, options_.ingest_queue, "ingest"),
      file_pool_(4, 4096, "blobs"),
      metainfo_cache_(options_.metainfo_cache_bytes) {
  counters();  // served from the start
  for (std::size_t i = 0; i < loops.size(); ++i) scopes_.emplace_back(loops.at(i).executor());
}

Service::Service(Options options, const ring::CurrentRing& ring, blob::Store& store, metadata::Client& metadata, Peers& peers,
                 net::Loops& loops)
    : impl_(std::make_shared<Impl>(std::move(options), ring, store, metadata, peers, loops)) {
  impl_->scope().spawn("blobs.sweep", impl_->sweep());
  impl_->scope().spawn("blobs.room", impl_->watch_room());
}

Service::~Service() = default;

void Service::stop() {
  for (net::Scope& scope : impl_->scopes_) scope.stop_and_wait();
  {
    const std::scoped_lock lock(impl_->mutex_);
    impl_->sessions_.clear();
    impl_->placed_.clear();
    impl_->staged_.clear();
  }
  impl_->ingest_pool_.stop();
  impl_->file_pool_.stop();
}

net::Task<UploadId> Service::start_upload(UploadHints hints) { return impl_->start_upload(hints); }

net::Task<std::uint64_t> Service::append(UploadId id, std::optional<std::uint64_t> offset, std::optional<std::uint64_t> length,
                                         BodyReader body, Resent resent) {
  return impl_->append(id, offset, length, std::move(body), resent);
}

net::Task<void> Service::append_last(UploadId id, DigestName digest, std::optional<std::uint64_t> offset,
                                     std::optional<std::uint64_t> length, BodyReader body) {
  return impl_->append_last(id, std::move(digest), offset, length, std::move(body));
}

Result<std::uint64_t> Service::upload_bytes(const UploadId& id) const { return impl_->upload_bytes(id); }
net::Task<void> Service::cancel_upload(UploadId id) { return impl_->cancel_upload(id); }
net::Task<bool> Service::commit(UploadId id, DigestName digest) { return impl_->commit_named(id, std::move(digest)); }

std::optional<std::string> Service::session_owner(const UploadId& id) const {
  if (id.belongs_to(impl_->options_.self)) return impl_->options_.self;
  const auto ring = impl_->ring_.get();
  for (const ring::Member& member : ring->members()) {
    if (id.belongs_to(member.label)) return member.label;
  }
  return std::nullopt;
}

std::size_t Service::sessions() const {
  const std::scoped_lock lock(impl_->mutex_);
  return impl_->placed_.size();
}

net::Task<std::string> Service::room_elsewhere() { return impl_->room_elsewhere(); }
Room Service::room() const { return impl_->room_; }

bool Service::is_upload_of(const Repository& repository, const UploadId& id) const {
  const std::scoped_lock lock(impl_->mutex_);
  const auto found = impl_->sessions_.find(id);
  return found == impl_->sessions_.end() || found->second->hints.repository == repository;
}

net::Task<Stat> Service::stat(Digest digest, bool renew, std::optional<Repository> in) {
  if (renew) {
    KR_CO_TRY(auto row, co_await (in ? impl_->metadata_.touch_in(*in, digest) : impl_->metadata_.touch(digest)));
    if (metadata::is_lost(row)) co_return fail(Code::kNotFound, "blob {}: all replicas are lost; push it again", digest.str());
    co_return Stat{.bytes = row.size};
  }
  KR_CO_TRY(auto row, co_await impl_->record(digest, std::move(in)));
  co_return Stat{.bytes = row.size};
}

net::Task<bool> Service::mount(Repository repository, Digest digest, std::optional<Repository> from) {
  if (from) {
    KR_CO_TRY(const auto there, co_await impl_->metadata_.get_blob_in(*std::move(from), digest));
    if (!there.readable()) co_return false;
  }
  const auto row = co_await impl_->metadata_.mount(std::move(repository), digest);
  if (!row && row.error().code != Code::kNotFound) co_return std::unexpected(row.error());
  co_return row.has_value() && !metadata::is_lost(*row);
}

net::Task<bool> Service::present(Digest digest, std::optional<Repository> in) {
  auto row = co_await (in ? impl_->metadata_.touch_in(*in, digest) : impl_->metadata_.touch(digest));
  if (!row && row.error().code == Code::kNotFound) co_return false;
  if (!row) co_return std::unexpected(std::move(row).error());
  KR_CO_TRY(const auto have, co_await impl_->who_has(digest, row->holders));
  co_return have.size() >= impl_->write_quorum();
}

net::Task<std::unique_ptr<Source>> Service::open(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length,
                                                 std::optional<Repository> in) {
  return impl_->open(digest, offset, length, std::move(in));
}

net::Task<std::unique_ptr<Source>> Service::open_local(Digest digest, std::uint64_t offset,
                                                       std::optional<std::uint64_t> length) {
  return impl_->open_local(digest, offset, length);
}

net::Task<std::shared_ptr<const MetaInfo>> Service::metainfo(Digest digest) {
  KR_CO_TRY(auto known, co_await impl_->metainfo(digest));
  co_return std::shared_ptr<const MetaInfo>(known, &known->metainfo);
}

net::Task<std::shared_ptr<const std::string>> Service::metainfo_json(Digest digest) {
  KR_CO_TRY(auto known, co_await impl_->metainfo(digest));
  co_return std::shared_ptr<const std::string>(known, &known->json);
}

std::vector<std::string> Service::owners(const Digest& digest) const { return impl_->owners(digest); }
std::shared_ptr<const ring::Ring> Service::ring() const { return impl_->ring_.get(); }
std::size_t Service::max_replica() const { return impl_->options_.max_replica; }
const std::string& Service::self() const { return impl_->options_.self; }
net::Task<void> Service::ensure_local(Digest digest) { return impl_->ensure_local(digest); }
void Service::damaged(const Digest& digest) { impl_->damaged(digest); }
net::Task<void> Service::remove(Digest digest) { return impl_->remove(digest); }
net::Task<void> Service::remove_from(Repository repository, Digest digest) {
  return impl_->metadata_.delete_blob_in(std::move(repository), digest);
}
net::Task<void> Service::collect(std::vector<metadata::state::Task> tasks) { return impl_->collect(std::move(tasks)); }

MonotonicTime Service::pushed_at() const { return impl_->pushed_at_; }
net::Task<void> Service::write_back(Digest digest, std::string place) { return impl_->write_back(digest, std::move(place)); }
net::Task<void> Service::refresh(std::string name, Digest digest, Duration patience) { return impl_->refresh(std::move(name), digest, patience); }
net::Task<std::uint64_t> Service::evict(Digest digest) { return impl_->evict(digest); }
bool Service::evicts() const { return impl_->evicts_; }
void Service::set_evicts(bool evicts) { impl_->evicts_ = evicts; }
net::Task<void> Service::write_back_here(Digest digest, std::string place) { return impl_->write_back_here(digest, std::move(place)); }
net::Task<std::unique_ptr<Source>> Service::open_coming(std::string name, Digest digest, std::uint64_t offset,
                                                        std::optional<std::uint64_t> length) {
  return impl_->open_coming(std::move(name), digest, offset, length);
}
net::Task<std::unique_ptr<Source>> Service::open_coming_here(std::string name, Digest digest, std::uint64_t offset,
                                                             std::optional<std::uint64_t> length) {
  return impl_->open_coming_here(std::move(name), digest, offset, length);
}
net::Task<void> Service::refresh_here(std::string name, Digest digest, Duration patience) {
  return impl_->refresh_here(std::move(name), digest, patience);
}
Peers& Service::peers() { return impl_->peers_; }

net::Task<Service::Placement> Service::placement(Digest digest) {
  KR_CO_TRY(auto found, co_await impl_->metadata_.get_blob(digest));
  Placement placement;
  placement.exists = found.readable();
  if (!placement.exists) co_return placement;
  placement.holders = found.row->holders.size();
  for (const std::string& owner : impl_->owners(digest)) {
    const auto named = std::ranges::find_if(found.row->holders, [&](const metadata::Holder& h) { return h.label == owner; });
    bool has = named != found.row->holders.end() && !named->suspect;
    if (has) {
      // A node whose disk was lost is back under its label, but as another store.
      Result<StoreId> now = impl_->store_.id();
      if (owner != impl_->options_.self) now = co_await impl_->peers_.store_id(owner);
      has = !now || found.row->holder(*now) != nullptr;
    }
    if (!has) placement.missing.push_back(owner);
  }
  co_return placement;
}

StoreId Service::store_id() const { return impl_->store_.id(); }
net::Task<bool> Service::has_room_here() { return impl_->has_room_here(); }

net::Task<Held> Service::have_here(Digest digest) {
  auto* impl = impl_.get();
  auto held = co_await impl->file_pool_.run([impl, digest]() -> Result<Held> {
    KR_TRY(const std::uint64_t bytes, impl->store_.size_of(digest));
    return Held{.store = impl->store_.id(), .bytes = bytes};
  });
  co_return held;
}

net::Task<void> Service::stage_here(std::string transfer, std::optional<Digest> digest, std::optional<std::uint64_t> bytes, BodyReader body,
                                    Framing framing) {
  return impl_->stage_here(std::move(transfer), digest, bytes, std::move(body), framing);
}

net::Task<StoreId> Service::place_here(std::string transfer, Digest digest) {
  return impl_->place_here(std::move(transfer), digest);
}

net::Task<void> Service::discard_here(std::string transfer) {
  std::shared_ptr<Staged> dropped;
  const std::scoped_lock lock(impl_->mutex_);
  if (const auto found = impl_->staged_.find(transfer); found != impl_->staged_.end()) {
    dropped = found->second;
    impl_->staged_.erase(found);
  }
  co_return Result<>();
}

net::Task<void> Service::release_here(std::vector<Digest> digests) { return impl_->release_here(std::move(digests)); }
net::Task<void> Service::let_go_here(Digest digest, std::uint64_t epoch) { return impl_->let_go_here(digest, epoch); }
net::Task<Scrubbed> Service::scrub(Digest digest, Orphans orphans) { return impl_->scrub(digest, orphans); }

}  // namespace kraken::blobs
