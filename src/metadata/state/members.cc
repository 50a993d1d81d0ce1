#include "src/metadata/state/members.h"

#include <algorithm>
#include <optional>
#include <set>

#include "src/metadata/state/keys.h"

namespace kraken::metadata::state {
namespace {

using kv::Family;

Result<std::optional<std::string>> first_key(const kv::View& rows, Family family, const keys::Range& range) {
  std::optional<std::string> found;
  KR_CHECK(rows.scan(family, range.from, range.to, false, [&found](std::string_view key, std::string_view) {
    found = std::string(key);
    return false;
  }));
  return found;
}

Result<bool> has_pushed_ref(const kv::View& rows, kv::ShardId shard, const Digest& digest,
                            const Repository& repository) {
  const keys::Range range = keys::refs(shard, digest, repository);
  bool found = false;
  KR_CHECK(rows.scan(Family::kRef, range.from, range.to, false, [&found](std::string_view key, std::string_view) {
    const auto parts = keys::parse_ref(key);
    found = parts && !parts->name.push.is_import();
    return !found;
  }));
  return found;
}

/// Includes the first `limit` repositories, starting at `from`, that have a member row or a reference.
Result<std::set<Repository>> repositories_of(const kv::View& rows, kv::ShardId shard, const Digest& digest,
                                             const Repository& from, std::size_t limit) {
  std::set<Repository> found;
  const keys::Range members = keys::members(shard, digest);
  KR_CHECK(rows.scan(Family::kBlob, keys::member(shard, digest, from), members.to, false,
                     [&](std::string_view key, std::string_view) {
                       auto parts = keys::parse_member(key);
                       if (parts && !parts->repository.str().empty()) found.insert(std::move(parts->repository));
                       return found.size() < limit;
                     }));
  // A repository may have thousands of references to a base layer: one seek for each repository.
  keys::Range refs{keys::refs(shard, digest, from).from, keys::refs(shard, digest).to};
  for (std::size_t seen = 0; seen < limit; ++seen) {
    KR_TRY(const auto key, first_key(rows, Family::kRef, refs));
    const auto parts = key ? keys::parse_ref(*key) : std::nullopt;
    if (!parts) break;
    refs.from = keys::refs(shard, digest, parts->name.repository).to;
    found.insert(parts->name.repository);
  }
  return found;
}

/// Whether somebody wrote down who has the blob: each one since version 2, which has a row about its collection, and
/// all others once the shard's walk has come to blobs, since by then whatever a manifest needs has its reference.
Result<bool> knows_members(const kv::View& rows, kv::ShardId shard, const Digest& digest) {
  KR_TRY(const auto collection, rows.get(Family::kBlob, keys::collection(shard, digest)));
  if (collection) return true;
  KR_TRY(const auto bytes, rows.get(Family::kBlob, keys::walk(shard)));
  if (!bytes) return false;
  KR_TRY(const WalkRow walk, decode<WalkRow>(*bytes));
  return walk.may_collect();
}

}  // namespace

Result<bool> is_member(const kv::View& rows, kv::ShardId shard, const Digest& digest, const Repository& repository) {
  KR_TRY(const auto own, rows.get(Family::kBlob, keys::member(shard, digest, repository)));
  if (own) return true;
  KR_TRY(const bool has_pushed, has_pushed_ref(rows, shard, digest, repository));
  if (has_pushed) return true;
  KR_TRY(const bool is_known, knows_members(rows, shard, digest));
  if (!is_known) return true;
  KR_TRY(const auto everybodys, rows.get(Family::kBlob, keys::member(shard, digest, Repository())));
  return everybodys.has_value();
}

Result<std::vector<Repository>> members_of(const kv::View& rows, kv::ShardId shard, const Digest& digest,
                                           std::size_t limit) {
  KR_TRY(const auto found, repositories_of(rows, shard, digest, {}, limit));
  std::vector<Repository> first;
  for (const Repository& repository : found) {
    if (first.size() == limit) break;
    KR_TRY(const auto gone, rows.get(Family::kBlob, keys::gone(shard, digest, repository)));
    if (!gone) first.push_back(repository);
  }
  return first;
}

Result<std::vector<BlobUser>> users_of(const kv::View& rows, kv::ShardId shard, const Digest& digest,
                                       const Repository& from, std::size_t limit) {
  KR_TRY(const auto repositories, repositories_of(rows, shard, digest, from, limit));
  std::vector<BlobUser> users;
  for (const Repository& repository : repositories) {
    if (users.size() == limit) break;
    KR_TRY(const bool has_pushed, has_pushed_ref(rows, shard, digest, repository));
    users.push_back({repository, has_pushed});
  }
  return users;
}

}  // namespace kraken::metadata::state
