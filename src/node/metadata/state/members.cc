#include "src/node/metadata/state/members.h"

#include <set>

namespace kraken::metadata::state {
namespace {

Result<bool> has_pushed_ref(const ShardRows& rows, const Digest& digest, const Repository& repository) {
  bool found = false;
  KR_CHECK(rows.scan_bytes(rows.range(kRefs, digest, repository), [&found](std::string_view key, std::string_view) {
    const auto parts = kRefs.parse(key);
    found = parts && !std::get<PushId>(*parts).is_import();
    return !found;
  }));
  return found;
}

/// Includes the first `limit` repositories, starting at `from`, that have a member row or a reference.
Result<std::set<Repository>> repositories_of(const ShardRows& rows, const Digest& digest, const Repository& from,
                                             std::size_t limit) {
  auto members = rows.range(kMembers, digest);
  members.start_after({digest, Repository()});  // that row stands for all repositories
  members.start_at({digest, from});
  KR_TRY(const auto named, rows.last_parts(members, limit));
  std::set<Repository> found(named.begin(), named.end());
  // A repository may have thousands of references to a base layer: one seek for each repository.
  auto refs = rows.range(kRefs, digest);
  refs.skip_to(rows.range(kRefs, digest, from).from);
  for (std::size_t seen = 0; seen < limit; ++seen) {
    KR_TRY(const auto next, rows.keys(refs, 1));
    if (next.empty()) break;
    const auto& repository = std::get<Repository>(next.front());
    refs.skip_to(rows.range(kRefs, digest, repository).to);
    found.insert(repository);
  }
  return found;
}

/// Whether somebody wrote down who has the blob: each one that has a row about its collection, and
/// all others once the shard's walk has come to blobs, since by then whatever a manifest needs has its reference.
Result<bool> knows_members(const ShardRows& rows, const Digest& digest) {
  KR_TRY(const bool has_collection, rows.has(kCollections, {digest}));
  if (has_collection) return true;
  KR_TRY(const auto walk, rows.get(kWalk));
  return walk && walk->may_collect();
}

}  // namespace

Result<bool> is_member(const ShardRows& rows, const Digest& digest, const Repository& repository) {
  KR_TRY(const bool is_own, rows.has(kMembers, {digest, repository}));
  if (is_own) return true;
  KR_TRY(const bool has_pushed, has_pushed_ref(rows, digest, repository));
  if (has_pushed) return true;
  KR_TRY(const bool is_known, knows_members(rows, digest));
  if (!is_known) return true;
  return rows.has(kMembers, {digest, Repository()});
}

Result<std::vector<Repository>> members_of(const ShardRows& rows, const Digest& digest, std::size_t limit) {
  KR_TRY(const auto found, repositories_of(rows, digest, {}, limit));
  std::vector<Repository> first;
  for (const Repository& repository : found) {
    if (first.size() == limit) break;
    KR_TRY(const bool is_gone, rows.has(kGone, {digest, repository}));
    if (!is_gone) first.push_back(repository);
  }
  return first;
}

Result<std::vector<BlobUser>> users_of(const ShardRows& rows, const Digest& digest, const Repository& from,
                                       std::size_t limit) {
  KR_TRY(const auto repositories, repositories_of(rows, digest, from, limit));
  std::vector<BlobUser> users;
  for (const Repository& repository : repositories) {
    if (users.size() == limit) break;
    KR_TRY(const bool has_pushed, has_pushed_ref(rows, digest, repository));
    users.push_back({repository, has_pushed});
  }
  return users;
}

}  // namespace kraken::metadata::state
