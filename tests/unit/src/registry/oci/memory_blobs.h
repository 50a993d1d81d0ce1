#pragma once
// Blobs and upload sessions in memory, for tests of whoever serves or needs them. `on_commit` runs when a blob is
// pushed. Threads: any; one lock.

#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <map>
#include <mutex>
#include <string>

#include "http/exchange.h"
#include "src/registry/oci/registry.h"

namespace kraken::registry::test {

class MemorySource final : public content::Source {
 public:
  /// Gives at most `step` bytes a call, and fails once `fail_after` bytes were given.
  MemorySource(std::string content, std::size_t step, std::size_t fail_after, bool verified = true)
      : Source(content.size()), content_(std::move(content)), step_(step), fail_after_(fail_after), verified_(verified) {}
  bool is_verified() const override { return verified_; }
  Result<> select(http::Range range) override {
    rest_ = range;
    return {};
  }
  net::Task<content::Slice> next(std::span<char> buffer) override {
    if (given_ >= fail_after_) co_return fail(Code::kUnavailable, "the holder went away");
    const std::size_t count = std::min({buffer.size(), rest_.length, step_, fail_after_ - given_});
    std::memcpy(buffer.data(), content_.data() + rest_.offset, count);
    given_ += count;
    co_return advance({.bytes = count});
  }

 private:
  const std::string content_;
  const std::size_t step_;
  const std::size_t fail_after_;
  const bool verified_;
  std::size_t given_ = 0;
};

class MemoryBlobs : public content::Blobs, public BlobWriter {
 public:
  using OnCommit = std::function<net::Task<>(Digest, std::string content)>;
  explicit MemoryBlobs(OnCommit on_commit = {}) : on_commit_(std::move(on_commit)) {}

  // What tests set and look at.
  std::optional<Error> fails;         // the next call of anything
  std::size_t step = SIZE_MAX;        // bytes a source gives at a time
  std::size_t fail_after = SIZE_MAX;  // of a source
  bool verified = true;               // likewise
  bool elsewhere = false;             // sessions are another node's
  bool room_elsewhere = false;        // another node takes what this one has no room for
  std::optional<Error> forward_error;
  std::size_t size() const { return blobs_.size(); }
  std::size_t sessions() const { return sessions_.size(); }
  bool has(const Digest& digest) const { return blobs_.contains(digest); }
  Digest keep(std::string content) {
    const auto digest = Digest::of(content);
    blobs_[digest] = std::move(content);
    return digest;
  }

  net::Task<std::uint64_t> stat(content::Checked blob) override {
    const Digest& digest = blob.digest;
    KR_CO_CHECK(failure());
    const std::lock_guard lock(mutex_);
    const auto found = blobs_.find(digest);
    if (found == blobs_.end()) co_return fail(Code::kNotFound, "no blob {}", digest.str());
    co_return found->second.size();
  }
  net::Task<content::SourcePtr> open(content::Checked blob, content::ReadOptions) override {
    const Digest& digest = blob.digest;
    KR_CO_CHECK(failure());
    const std::lock_guard lock(mutex_);
    const auto found = blobs_.find(digest);
    if (found == blobs_.end()) co_return fail(Code::kNotFound, "no blob {}", digest.str());
    content::SourcePtr source = std::make_unique<MemorySource>(found->second, step, fail_after, verified);
    co_return source;
  }
  net::Task<UploadId> start(Repository, std::string) override {
    KR_CO_CHECK(failure());
    const std::lock_guard lock(mutex_);
    const auto number = std::to_string(++started_);
    const auto id = UploadId::make("node", std::string(12 - number.size(), '0') + number);
    sessions_[id];
    co_return id;
  }
  net::Task<> start_elsewhere(http::Exchange& exchange) override {
    if (!room_elsewhere) co_return fail(Code::kDiskFull, "no node has room");
    co_return co_await exchange.reply(202, {{"Location", "/another/node"}}, "");
  }
  net::Task<std::uint64_t> status(Repository, UploadId id) override {
    const std::lock_guard lock(mutex_);
    const auto found = sessions_.find(id);
    if (found == sessions_.end()) co_return fail(Code::kNotFound, "no session {}", id.str());
    co_return found->second.size();
  }
  net::Task<std::uint64_t> append(Repository, UploadId id, std::optional<std::uint64_t> offset,
                                  std::optional<std::uint64_t> length, http::BodyReader body) override {
    KR_CO_CHECK(failure());
    const auto found = sessions_.find(id);
    if (found == sessions_.end()) co_return fail(Code::kNotFound, "no session {}", id.str());
    if (offset && *offset != found->second.size())
      co_return fail(Code::kRangeNotSatisfiable, "the session stands at {}", found->second.size());
    std::string buffer(64 * 1024, '\0');
    std::uint64_t received = 0;
    while (!length || received < *length) {
      KR_CO_TRY(const auto count, co_await body(buffer));
      if (count == 0) break;
      found->second.append(buffer, 0, count);
      received += count;
    }
    if (length && received != *length) co_return fail(Code::kInvalidArgument, "{} of {} bytes came", received, *length);
    co_return found->second.size();
  }
  net::Task<> append_last(Repository repository, UploadId id, DigestName digest, std::optional<std::uint64_t> offset,
                          std::optional<std::uint64_t> length, http::BodyReader body) override {
    if (const auto before = finished_.find(id); before == finished_.end() || before->second != digest) {
      KR_CO_CHECK(co_await append(std::move(repository), id, offset, length, std::move(body)));
    }
    co_return Result<>{};
  }
  net::Task<> finish(Repository, UploadId id, DigestName name) override {
    KR_CO_CHECK(failure());
    const auto found = sessions_.find(id);
    if (const auto before = finished_.find(id); before != finished_.end() && before->second == name) co_return Result<>{};
    if (found == sessions_.end()) co_return fail(Code::kNotFound, "no session {}", id.str());
    auto content = std::move(found->second);
    sessions_.erase(found);
    const auto digest = Digest::of(content);
    if (const DigestName computed = name.is_sha512() ? DigestName::sha512_of(content) : digest; computed != name)
      co_return fail(Code::kDigestMismatch, "computed {}, expected {}", computed.str(), name.str());
    if (on_commit_) KR_CO_CHECK(co_await on_commit_(digest, content));
    const std::lock_guard lock(mutex_);
    blobs_[digest] = std::move(content);
    finished_.insert_or_assign(id, name);
    co_return Result<>{};
  }
  net::Task<> cancel(Repository, UploadId id) override {
    const std::lock_guard lock(mutex_);
    if (sessions_.erase(id) == 0) co_return fail(Code::kNotFound, "no session {}", id.str());
    co_return Result<>{};
  }
  net::Task<bool> mount(Repository, Digest digest, std::optional<Repository>) override { co_return has(digest); }
  net::Task<> remove(Repository, Digest digest) override {
    KR_CO_CHECK(failure());
    const std::lock_guard lock(mutex_);
    if (blobs_.erase(digest) == 0) co_return fail(Code::kNotFound, "no blob {}", digest.str());
    co_return Result<>{};
  }
  bool is_local(UploadId) const override { return !elsewhere; }
  net::Task<> forward(http::Exchange&, UploadId) override {
    if (forward_error) co_return std::unexpected(*forward_error);
    co_return fail(Code::kUnavailable, "the node is gone");
  }

 private:
  Result<> failure() {
    if (!fails) return {};
    auto error = std::move(*fails);
    fails.reset();
    return std::unexpected(std::move(error));
  }

  OnCommit on_commit_;
  std::mutex mutex_;
  std::map<Digest, std::string> blobs_;
  std::map<UploadId, std::string> sessions_;
  std::map<UploadId, DigestName> finished_;
  std::uint64_t started_ = 0;
};

/// Knows what a test says.
class MemoryAliases final : public Aliases {
 public:
  std::map<DigestName, Digest> known;
  net::Task<Digest> find(DigestName name) override {
    const auto found = known.find(name);
    if (found == known.end()) co_return fail(Code::kNotFound, "nothing was pushed as {}", name.str());
    co_return found->second;
  }
};

/// What was pulled, in order: "test/app:v1" or "test/app@sha256:..".
class HeardPulls final : public PullListener {
 public:
  std::vector<std::string> heard;
  void pulled(const Pull& pull) override {
    last = pull;
    heard.push_back(pull.repository.str() + (pull.tag ? ":" + pull.tag->str() : "@" + pull.digest.str()));
  }
  std::optional<Pull> last;
};

/// Manifests that do what a test says.
class ScriptedManifests final : public content::Manifests, public ManifestWriter, public Tags {
 public:
  std::map<std::string, ManifestContent> contents;  // by tag or digest text
  PutOutcome put_outcome;
  RemoveOutcome remove_outcome;
  std::vector<std::string> names;  // of list and catalog
  std::optional<Error> fails;
  std::optional<ManifestPut> last_put;
  Precondition last_precondition;

  net::Task<ManifestContent> get(content::Permit, Reference reference) override {
    if (fails) co_return std::unexpected(*fails);
    const auto* tag = std::get_if<TagName>(&reference);
    const auto found = contents.find(tag != nullptr ? tag->str() : std::get<Digest>(reference).str());
    if (found == contents.end()) co_return fail(Code::kNotFound, "none");
    co_return found->second;
  }
  net::Task<ManifestContent> get_stale(content::Permit, TagName tag) override {
    const auto found = contents.find(tag.str());
    if (found == contents.end()) co_return fail(Code::kUnavailable, "none on this replica");
    ManifestContent content = found->second;
    content.stale = stale;
    co_return content;
  }
  Staleness stale;
  net::Task<PutOutcome> put(ManifestPut put) override {
    if (fails) co_return std::unexpected(*fails);
    last_put = std::move(put);
    co_return put_outcome;
  }
  net::Task<RemoveOutcome> remove(Repository, Reference, Precondition precondition, RequestInfo) override {
    if (fails) co_return std::unexpected(*fails);
    last_precondition = precondition;
    co_return remove_outcome;
  }
  net::Task<Page> list(Repository, std::string after, std::size_t count) override {
    if (fails) co_return std::unexpected(*fails);
    Page page;
    for (const auto& name : names) {
      if (name <= after) continue;
      if (page.names.size() == count) {
        page.more = true;
        break;
      }
      page.names.push_back(name);
    }
    co_return page;
  }
  net::Task<Page> catalog(std::string after, std::size_t count) override {
    return list(Repository(), std::move(after), count);
  }
};

/// As a node's. The store outlives it, and need not be constructed yet.
inline auto manifest_reader(const content::Store* store) {
  return [store](const Repository& repository, Digest digest) { return store->read(content::Permit::for_repair(repository), digest, kManifestBytesMax); };
}

}  // namespace kraken::registry::test
