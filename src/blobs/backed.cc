// Blobs and the backends that keep them too: to a backend from a holder's file, and from a backend into the cluster.

#include <algorithm>

#include "src/base/log.h"
#include "src/blobs/backing.h"
#include "src/blobs/counters.h"
#include "src/blobs/impl.h"
#include "src/blobs/proof.h"
#include "src/blobs/resumed.h"
#include "storage/backend/backends.h"

namespace kraken::blobs {
namespace {

// Agents poll: with pauses that grow to five seconds.
constexpr Duration kKeepFailure = std::chrono::seconds(6);
constexpr Duration kKeepNotFound = std::chrono::seconds(15);
constexpr std::size_t kFailedMax = 10'000;

/// To whoever pulls, a backend that fails is no more than a blob that cannot be had now; and no other node is asked for
/// it.
std::unexpected<Error> failed(const backend::Place& place, Error error) {
  constexpr Code kSaid[] = {Code::kNotFound, Code::kCancelled, Code::kDiskFull, Code::kOverloaded};
  if (std::ranges::find(kSaid, error.code) == std::end(kSaid)) error.code = Code::kDeadlineExceeded;
  return std::unexpected(std::move(error).within(place.title()));
}

}  // namespace

bool may_differ(Code code) {
  constexpr Code kOfOneNode[] = {Code::kUnavailable, Code::kClosed, Code::kUnsupported, Code::kCorrupt};
  return std::ranges::find(kOfOneNode, code) != std::end(kOfOneNode);
}

bool Service::is_backed(std::string_view name) const {
  const auto* backends = impl_->options_.backends;
  return backends != nullptr && backends->for_blobs(name) != nullptr;
}

net::Task<bool> Service::is_kept_elsewhere(Digest digest) {
  const auto found = co_await impl_->metadata_.get_blob(digest, false, metadata::Read::kLocal);
  co_return found && found->readable() && !found->row->backends.empty();
}

net::Task<bool> Service::is_only_elsewhere(Digest digest) {
  if (impl_->options_.backends == nullptr) co_return false;
  const auto found = co_await impl_->metadata_.get_blob(digest, false, metadata::Read::kLocal);
  co_return found && found->readable() && !found->row->backends.empty() &&
      std::ranges::all_of(found->row->holders, &metadata::Holder::suspect);
}

net::Task<void> Service::Impl::write_back(Digest digest, std::string place) {
  KR_CO_TRY(const auto found, co_await metadata_.get_blob(digest));
  if (!found.readable()) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
  if (std::ranges::binary_search(found.row->backends, place)) co_return Result<>();
  // The same one first for all who ask, so that they share its transfer.
  Error last{Code::kUnavailable, fmt::format("blob {}: all nodes that hold it are unreachable", digest.str())};
  for (const std::string& label : ring_.get()->order(digest.shard_id())) {
    const auto named = std::ranges::find(found.row->holders, label, &metadata::Holder::label);
    if (named == found.row->holders.end() || named->suspect) continue;
    auto written =
        co_await (label == options_.self ? write_back_here(digest, place) : peers_.write_back(label, digest, place));
    const bool is_missing = !written && written.error().code == Code::kNotFound;  // the file
    if (written || (!may_differ(written.error().code) && !is_missing)) co_return written;
    last = std::move(written).error().within(label);
  }
  if (last.code == Code::kNotFound) last.code = Code::kUnavailable;
  co_return std::unexpected(std::move(last));
}

net::Task<void> Service::Impl::write_back_here(Digest digest, std::string place) {
  const std::string name = fmt::format("write-back of {} to {}", digest.str(), place);
  Runs::Work write = [self = shared_from_this(), digest, place](const std::shared_ptr<Run>&) {
    return self->write_back_now(digest, place);
  };
  return runs_.join(scope(), name, std::move(write), options_.fetch_wait);
}

net::Task<void> Service::Impl::write_back_now(Digest digest, std::string name) {
  const backend::Place* const place = options_.backends == nullptr ? nullptr : options_.backends->named(name);
  if (place == nullptr)
    co_return fail(Code::kUnsupported, "node {} has no backend {} in its configuration", options_.self, name);
  if (write_backs_.fetch_add(1) >= options_.write_backs_max) {
    --write_backs_;
    co_return fail(Code::kOverloaded, "node {} has reached its limit of {} concurrent write-backs", options_.self,
                   options_.write_backs_max);
  }
  struct Running {
    std::atomic<std::uint32_t>& count;
    ~Running() { --count; }
  } const running{write_backs_};

  auto good = co_await check_local(digest);
  if (!good && good.error().code == Code::kCorrupt) damaged(digest);
  KR_CO_CHECK(std::move(good));
  KR_CO_TRY(const blob::Blob blob, co_await file_pool_.run([this, digest] { return store_.open_blob(digest); }));
  KR_CO_TRY(const bool is_sent,
            co_await bring(*place, metadata_, {.fd = blob.fd.get(), .bytes = blob.bytes, .digest = digest}));
  if (is_sent) counters().written_back_bytes.add(static_cast<double>(blob.bytes));
  log::info("blobs.written_back", "digest={} bytes={} backend={}", digest.str(), blob.bytes, place->name);
  co_return Result<>();
}

net::Task<void> Service::Impl::refresh(std::string name, Digest digest, Duration patience) {
  if (options_.backends == nullptr) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
  Error last{Code::kUnavailable, fmt::format("blob {}: all of its owners are unreachable", digest.str())};
  for (const std::string& label : owners(digest)) {
    auto got = co_await (label == options_.self ? refresh_here(name, digest, patience)
                                                : peers_.refresh(label, name, digest, patience));
    if (got || !may_differ(got.error().code)) co_return got;
    last = std::move(got).error().within(label);
  }
  co_return std::unexpected(std::move(last));
}

net::Task<void> Service::Impl::refresh_here(std::string name, Digest digest, Duration patience) {
  const std::string refresh = refresh_name(name, digest);
  KR_CO_CHECK(refresh_failed(refresh));
  co_return co_await runs_.join(scope(), refresh, refresh_work(std::move(name), digest),
                                std::min(patience, options_.fetch_wait));
}

Runs::Work Service::Impl::refresh_work(std::string name, Digest digest) {
  return [self = shared_from_this(), name = std::move(name), digest](std::shared_ptr<Run> run) {
    return self->refresh_noted(name, digest, std::move(run));
  };
}

net::Task<void> Service::Impl::refresh_noted(std::string name, Digest digest, std::shared_ptr<Run> run) {
  const std::string refresh = refresh_name(name, digest);
  auto got = co_await refresh_now(std::move(name), digest, std::move(run));
  if (got || got.error().code == Code::kCancelled) co_return got;
  const Duration lasts = got.error().code == Code::kNotFound ? kKeepNotFound : kKeepFailure;
  const std::scoped_lock lock(mutex_);
  if (refreshes_failed_.size() >= kFailedMax) refreshes_failed_.erase(refreshes_failed_.begin());
  refreshes_failed_.insert_or_assign(refresh,
                                     Failed{.error = got.error(), .until = system_clock().monotonic() + lasts});
  co_return got;
}

Result<> Service::Impl::refresh_failed(const std::string& refresh) {
  const std::scoped_lock lock(mutex_);
  const auto known = refreshes_failed_.find(refresh);
  if (known == refreshes_failed_.end()) return {};
  if (known->second.until > system_clock().monotonic()) return std::unexpected(known->second.error);
  refreshes_failed_.erase(known);
  return {};
}

net::Task<void> Service::Impl::refresh_now(std::string name, Digest digest, std::shared_ptr<Run> run) {
  if (options_.backends == nullptr)
    co_return fail(Code::kUnsupported, "node {} has no backends configured", options_.self);
  KR_CO_TRY(const auto found, co_await metadata_.get_blob(digest));
  auto repository = Repository::parse(name);
  // Where the record says that it is, else where its namespace belongs.
  const backend::Place* place = nullptr;
  for (const std::string& recorded : found.row ? found.row->backends : std::vector<std::string>())
    if (place == nullptr) place = options_.backends->named(recorded);
  if (place == nullptr) place = options_.backends->for_blobs(name);
  if (place == nullptr)
    co_return fail(Code::kUnsupported, "node {} has no backend configured for {}", options_.self, name);
  if (found.readable()) {
    KR_CO_TRY(const auto have, co_await who_has(digest, found.row->holders));
    if (!have.empty()) {  // somebody was quicker
      if (metadata_.members_only() && repository) KR_CO_CHECK(co_await claim(*repository, digest));
      co_return Result<>();
    }
  }
  KR_CO_TRY(const bool is_going, co_await is_being_purged(*place, metadata_, digest));
  if (is_going) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
  const std::string key = place->layout.blob(name, digest);
  auto opened = co_await place->backend->open(key, 0);
  if (!opened) co_return failed(*place, std::move(opened).error());
  const std::optional<std::uint64_t> bytes = (*opened)->bytes;

  // As a client would push it.
  UploadHints hints{.digest = digest, .bytes = bytes, .is_kept = true};
  if (repository && tells_repositories(*place)) hints.repository = *std::move(repository);
  KR_CO_TRY(const UploadId id, co_await start_upload(std::move(hints)));
  if (bytes) {
    const std::scoped_lock lock(mutex_);
    run->upload = sessions_.at(id);
    run->fills = true;
    run->changed.notify();
  }
  const auto object = std::make_shared<Resumed>(
      [place, key](std::uint64_t offset) { return place->backend->open(key, offset); }, *std::move(opened));
  auto appended = co_await append(
      id, std::nullopt, bytes, [object](std::span<char> into) { return object->read(into); }, Resent::kRefuse);
  Result<> pushed;
  if (!appended) {
    pushed = std::unexpected(appended.error());
  } else if (auto committed = co_await commit(id, digest); !committed) {
    pushed = std::unexpected(std::move(committed).error());
  }
  if (!pushed) {
    const auto cancelled = co_await cancel_upload(id);  // it may be gone already
    static_cast<void>(cancelled);
    if (pushed.error().code == Code::kDigestMismatch)
      log::error("blobs.wrong_in_backend", "digest={} backend={} what=\"the stored object does not match its digest\"",
                 digest.str(), place->name);
    co_return failed(*place, std::move(pushed).error());
  }
  counters().refreshed_bytes.add(static_cast<double>(*appended));
  if (place->is_written && metadata_.notes_backends()) {
    const auto noted = co_await note_source(*place, metadata_, digest);
    if (!noted) log::warn("blobs.refreshed_not_noted", "digest={} error=\"{}\"", digest.str(), noted.error().detail);
  }
  log::info("blobs.refreshed", "digest={} bytes={} backend={}", digest.str(), *appended, place->name);
  co_return Result<>();
}

}  // namespace kraken::blobs
