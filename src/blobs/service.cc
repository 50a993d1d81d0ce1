#include "src/blobs/service.h"

#include <algorithm>

#include "src/blobs/counters.h"
#include "src/blobs/impl.h"
#include "src/metadata/lost.h"

namespace kraken::blobs {

Service::Service(Options options, const ring::CurrentRing& ring, blob::Store& store, metadata::Client& metadata, Peers& peers,
                 net::Loops& loops)
    : impl_(std::make_shared<Impl>(std::move(options), ring, store, metadata, peers, loops)) {
  counters();  // served from the start
  if (impl_->options.backends != nullptr) impl_->scope().spawn("blobs.losses", impl_->cache.watch_losses());
  impl_->scope().spawn("blobs.sweep", impl_->uploads.sweep());
  impl_->scope().spawn("blobs.room", impl_->disk.watch_room());
}

Service::~Service() = default;

void Service::stop() {
  for (net::Scope& scope : impl_->scopes) scope.stop_and_wait();
  impl_->uploads.clear();
  impl_->replicas.discard_older_than(MonotonicTime::max());
  impl_->ingest_pool.stop();
  impl_->file_pool.stop();
}

net::Task<UploadId> Service::start_upload(UploadHints hints) { return impl_->uploads.start_upload(hints); }

net::Task<std::uint64_t> Service::append(UploadId id, std::optional<std::uint64_t> offset, std::optional<std::uint64_t> length,
                                         BodyReader body, Resent resent) {
  return impl_->uploads.append(id, offset, length, std::move(body), resent);
}

net::Task<void> Service::append_last(UploadId id, DigestName digest, std::optional<std::uint64_t> offset,
                                     std::optional<std::uint64_t> length, BodyReader body) {
  return impl_->uploads.append_last(id, std::move(digest), offset, length, std::move(body));
}

Result<std::uint64_t> Service::upload_bytes(const UploadId& id) const { return impl_->uploads.upload_bytes(id); }
net::Task<void> Service::cancel_upload(UploadId id) { return impl_->uploads.cancel_upload(id); }
net::Task<bool> Service::commit(UploadId id, DigestName digest) { return impl_->uploads.commit_named(id, std::move(digest)); }

std::optional<std::string> Service::session_owner(const UploadId& id) const {
  if (id.belongs_to(impl_->options.self)) return impl_->options.self;
  const auto ring = impl_->ring.get();
  for (const ring::Member& member : ring->members()) {
    if (id.belongs_to(member.label)) return member.label;
  }
  return std::nullopt;
}

std::size_t Service::sessions() const { return impl_->uploads.active(); }

std::string Service::disk_failure() const { return impl_->disk.failure(); }
net::Task<std::string> Service::room_elsewhere() { return impl_->disk.room_elsewhere(); }
Room Service::room() const { return impl_->disk.room(); }

bool Service::is_upload_of(const Repository& repository, const UploadId& id) const {
  const auto session = impl_->uploads.find(id);
  return session == nullptr || session->hints.repository == repository;
}

net::Task<Stat> Service::stat(Digest digest, bool renew, std::optional<Repository> in) {
  if (renew) {
    KR_CO_TRY(auto row, co_await (in ? impl_->metadata.touch_in(*in, digest) : impl_->metadata.touch(digest)));
    if (metadata::is_lost(row)) co_return fail(Code::kNotFound, "blob {}: all replicas are lost; push it again", digest.str());
    co_return Stat{.bytes = row.size};
  }
  KR_CO_TRY(auto row, co_await impl_->reader.record(digest, std::move(in)));
  co_return Stat{.bytes = row.size};
}

net::Task<bool> Service::mount(Repository repository, Digest digest, std::optional<Repository> from) {
  if (from) {
    KR_CO_TRY(const auto there, co_await impl_->metadata.get_blob_in(*std::move(from), digest));
    if (!there.readable()) co_return false;
  }
  const auto row = co_await impl_->metadata.mount(std::move(repository), digest);
  if (!row && row.error().code != Code::kNotFound) co_return std::unexpected(row.error());
  co_return row.has_value() && !metadata::is_lost(*row);
}

net::Task<bool> Service::present(Digest digest, std::optional<Repository> in) {
  auto row = co_await (in ? impl_->metadata.touch_in(*in, digest) : impl_->metadata.touch(digest));
  if (!row && row.error().code == Code::kNotFound) co_return false;
  if (!row) co_return std::unexpected(std::move(row).error());
  KR_CO_TRY(const auto have, co_await impl_->replicas.who_has(digest, row->holders));
  co_return have.size() >= impl_->replicas.write_quorum();
}

net::Task<std::unique_ptr<Source>> Service::open(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length,
                                                 std::optional<Repository> in) {
  return impl_->reader.open(digest, offset, length, std::move(in));
}

net::Task<std::unique_ptr<Source>> Service::open_local(Digest digest, std::uint64_t offset,
                                                       std::optional<std::uint64_t> length) {
  return impl_->reader.open_local(digest, offset, length);
}

net::Task<std::shared_ptr<const MetaInfo>> Service::metainfo(Digest digest) {
  KR_CO_TRY(auto known, co_await impl_->reader.metainfo(digest));
  co_return std::shared_ptr<const MetaInfo>(known, &known->metainfo);
}

net::Task<std::shared_ptr<const std::string>> Service::metainfo_json(Digest digest) {
  KR_CO_TRY(auto known, co_await impl_->reader.metainfo(digest));
  co_return std::shared_ptr<const std::string>(known, &known->json);
}

std::vector<std::string> Service::owners(const Digest& digest) const { return impl_->replicas.owners(digest); }
std::shared_ptr<const ring::Ring> Service::ring() const { return impl_->ring.get(); }
std::size_t Service::max_replica() const { return impl_->options.max_replica; }
const std::string& Service::self() const { return impl_->options.self; }
net::Task<void> Service::ensure_local(Digest digest) {
  const MonotonicTime until = system_clock().monotonic() + impl_->options.fetch_wait / 2;
  while (impl_->copies.has(digest)) {
    if (system_clock().monotonic() > until) co_return fail(Code::kPending, "blob {} is being copied from its swarm", digest.str());
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(100)));
  }
  co_return co_await impl_->replicas.ensure_local(digest);
}
void Service::damaged(const Digest& digest) { impl_->replicas.damaged(digest); }
net::Task<void> Service::remove(Digest digest) { return impl_->collector.remove(digest); }
net::Task<void> Service::remove_from(Repository repository, Digest digest) {
  return impl_->metadata.delete_blob_in(std::move(repository), digest);
}
net::Task<void> Service::collect(std::vector<metadata::state::Task> tasks, std::optional<Duration> grace) { return impl_->collector.collect(std::move(tasks), grace); }

Duration Service::push_load() const { return impl_->disk.push_load(); }
net::Task<void> Service::write_back(Digest digest, std::string place) { return impl_->cache.write_back(digest, std::move(place)); }
net::Task<void> Service::refresh(std::string name, Digest digest, Duration patience) { return impl_->cache.refresh(std::move(name), digest, patience); }
net::Task<std::uint64_t> Service::evict(Digest digest, Evictable what) { return impl_->cache.evict(digest, what); }
bool Service::evicts() const { return impl_->disk.evicts(); }
void Service::set_evicts(bool evicts) { impl_->disk.set_evicts(evicts); }
net::Task<void> Service::write_back_here(Digest digest, std::string place) { return impl_->cache.write_back_here(digest, std::move(place)); }
net::Task<std::unique_ptr<Source>> Service::open_coming(std::string name, Digest digest, std::uint64_t offset,
                                                        std::optional<std::uint64_t> length) {
  return impl_->cache.open_coming(std::move(name), digest, offset, length);
}
net::Task<std::unique_ptr<Source>> Service::open_coming_here(std::string name, Digest digest, std::uint64_t offset,
                                                             std::optional<std::uint64_t> length) {
  return impl_->cache.open_coming_here(std::move(name), digest, offset, length);
}
net::Task<void> Service::refresh_here(std::string name, Digest digest, Duration patience) {
  return impl_->cache.refresh_here(std::move(name), digest, patience);
}
Peers& Service::peers() { return impl_->peers; }

net::Task<Service::Placement> Service::placement(Digest digest) {
  KR_CO_TRY(auto found, co_await impl_->metadata.get_blob(digest));
  Placement placement;
  placement.exists = found.readable();
  if (!placement.exists) co_return placement;
  placement.holders = found.row->holders.size();
  for (const std::string& owner : impl_->replicas.owners(digest)) {
    const auto named = std::ranges::find_if(found.row->holders, [&](const metadata::Holder& h) { return h.label == owner; });
    bool has = named != found.row->holders.end() && !named->suspect;
    if (has) {
      // A node whose disk was lost is back under its label, but as another store.
      Result<StoreId> now = impl_->store.id();
      if (owner != impl_->options.self) now = co_await impl_->peers.store_id(owner);
      has = !now || found.row->holder(*now) != nullptr;
    }
    if (!has) placement.missing.push_back(owner);
  }
  co_return placement;
}

StoreId Service::store_id() const { return impl_->store.id(); }
net::Task<bool> Service::has_room_here() { return impl_->disk.has_room_here(); }

net::Task<Held> Service::have_here(Digest digest) {
  auto* impl = impl_.get();
  auto held = co_await impl->file_pool.run([impl, digest]() -> Result<Held> {
    KR_TRY(const std::uint64_t bytes, impl->store.size_of(digest));
    return Held{.store = impl->store.id(), .bytes = bytes};
  });
  co_return held;
}

net::Task<void> Service::stage_here(std::string transfer, std::optional<Digest> digest, std::optional<std::uint64_t> bytes, BodyReader body,
                                    Framing framing, blob::Reserve reserve) {
  return impl_->replicas.stage_here(std::move(transfer), digest, bytes, std::move(body), framing, reserve);
}

net::Task<StoreId> Service::place_here(std::string transfer, Digest digest) {
  return impl_->replicas.place_here(std::move(transfer), digest);
}

net::Task<void> Service::discard_here(std::string transfer) {
  impl_->replicas.discard(transfer);
  co_return Result<>();
}

net::Task<void> Service::release_here(std::vector<Digest> digests) { return impl_->collector.release_here(std::move(digests)); }
net::Task<void> Service::let_go_here(Digest digest, std::uint64_t epoch) { return impl_->replicas.let_go_here(digest, epoch); }
net::Task<Scrubbed> Service::scrub(Digest digest, Orphans orphans) { return impl_->replicas.scrub(digest, orphans); }
net::Task<void> Service::replace_corrupt(Digest digest, std::function<bool()> is_same_file) {
  return impl_->replicas.replace_corrupt(digest, std::move(is_same_file));
}

static Known known_by(const Digest& digest, metadata::BlobRow row) {
  const std::uint64_t bytes = row.size;
  return {.digest = digest, .bytes = bytes, .record = std::make_shared<const metadata::BlobRow>(std::move(row))};
}

net::Task<Known> Service::find(Digest digest, std::optional<Repository> in) {
  KR_CO_TRY(auto row, co_await impl_->reader.record(digest, std::move(in)));
  co_return known_by(digest, std::move(row));
}

net::Task<Known> Service::find_stale(Digest digest, std::optional<Repository> in) {
  metadata::Client& client = impl_->metadata;
  constexpr auto kLocal = metadata::Read::kLocal;
  auto found = co_await (in ? client.get_blob_in(*in, digest, kLocal) : client.get_blob(digest, false, kLocal));
  if (found && found->readable()) co_return known_by(digest, *std::move(found->row));
  co_return co_await find(digest, std::move(in));
}

net::Task<std::unique_ptr<Source>> Service::open_known(Known known, std::uint64_t offset, std::optional<std::uint64_t> length) {
  co_return co_await impl_->reader.open_of(known.digest, *known.record, offset, length);
}

Result<std::unique_ptr<Source>> Service::open_arriving(const Repository& repository, const Digest& digest) {
  return impl_->uploads.open_arriving(repository, digest);
}

bool Service::shares_growing_blobs() const { return impl_->describer.shares_growing_blobs(); }
net::Task<TorrentInfo> Service::describe(std::string name, Digest digest, HashQuery query) { return impl_->describer.describe(std::move(name), digest, query); }
net::Task<TorrentInfo> Service::describe_stored(Known known) { return impl_->describer.describe_stored(std::move(known)); }
net::Task<TorrentInfo> Service::describe_here(HashRequest request) { return impl_->describer.describe_here(std::move(request)); }
std::shared_ptr<GrowingBlob> Service::growing(const Digest& swarm) const { return impl_->hashes.find(swarm); }
void Service::set_swarm(JoinSwarm join) { impl_->join_swarm = std::move(join); }

net::Task<void> Service::copy_here(std::string name, Digest digest, std::string transfer) {
  return impl_->copies.copy_here(std::move(name), digest, std::move(transfer));
}

std::vector<std::string> Service::swarm_nodes(const TorrentInfo& growing) const {
  std::vector<std::string> labels{growing.growth->source};
  if (growing.swarm() != growing.metainfo.digest || growing.metainfo.length < kFollowBytesMin) return labels;
  for (std::string& owner : owners(growing.metainfo.digest))
    if (owner != labels.front() && impl_->options.responds(owner)) labels.push_back(std::move(owner));
  return labels;
}

net::Task<bool> Service::admit(std::string name, Digest digest) {
  if (!members_only()) co_return true;
  auto repository = Repository::parse(name);
  if (!repository) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
  // Who has it keeps it, so an old answer will do where it is yes.
  const auto known = co_await find_stale(digest, *repository);
  if (known) co_return true;
  if (known.error().code != Code::kNotFound || !is_backed(name)) co_return std::unexpected(known.error());
  co_return co_await claim(*std::move(repository), digest);
}

void Service::set_reclaimer(Reclaimer reclaimer) { impl_->disk.set_reclaimer(std::move(reclaimer)); }

bool Service::members_only() const { return impl_->metadata.members_only(); }

net::Task<std::vector<Repository>> Service::members(Digest digest) { return impl_->metadata.get_members(digest); }

net::Task<bool> Service::claim(Repository repository, Digest digest) { return impl_->cache.claim(std::move(repository), digest); }

net::Task<void> Service::restore(std::string name, Digest digest) { return impl_->cache.restore(std::move(name), digest); }

std::vector<std::string> Service::losses() const { return impl_->cache.losses(); }

net::Task<Stat> Service::stat_anywhere(Repository repository, Digest digest) {
  if (impl_->options.backends == nullptr) return stat(digest, true, std::move(repository));
  return impl_->cache.stat_anywhere(std::move(repository), digest);
}

bool Service::is_backed(std::string_view name) const {
  return name.empty() ? impl_->options.backends != nullptr : impl_->cache.place_of(name) != nullptr;
}

net::Task<bool> Service::is_kept_elsewhere(Digest digest) {
  const auto found = co_await impl_->metadata.get_blob(digest, false, metadata::Read::kLocal);
  co_return found && found->readable() && !found->row->backends.empty();
}

net::Task<bool> Service::is_only_elsewhere(Digest digest) {
  if (impl_->options.backends == nullptr) co_return false;
  auto found = co_await impl_->metadata.get_blob(digest, false, metadata::Read::kLocal);
  if (found && !found->readable()) found = co_await impl_->metadata.get_blob(digest);
  if (!found || !found->readable()) co_return found.has_value();
  co_return !found->row->backends.empty() && std::ranges::all_of(found->row->holders, &metadata::Holder::suspect);
}

net::Task<void> Service::plan_write_back(std::string name, Digest digest) {
  metadata::Client& client = impl_->metadata;
  if (impl_->options.backends == nullptr || !client.notes_backends()) co_return Result<>();
  // Eviction goes by a blob's repositories, and an upload that was skipped has not recorded this one.
  if (auto repository = Repository::parse(name); repository && !members_only())
    KR_CO_CHECK(co_await client.propose(metadata::state::Mount{digest, *std::move(repository)}));
  const backend::Place* const place = impl_->cache.place_of(name);
  if (place == nullptr || !place->is_written) co_return Result<>();
  metadata::state::TaskRow task;
  task.kind = metadata::state::TaskKind::kWriteBackBlob;
  task.digest = digest;
  task.target = std::move(name);
  co_return co_await client.add_task(client.shards().of(digest), std::move(task));
}

}  // namespace kraken::blobs
