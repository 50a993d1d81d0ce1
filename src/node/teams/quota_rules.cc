#include "src/node/teams/quota_rules.h"

#include <algorithm>

#include "src/base/human.h"

namespace kraken::teams {
namespace {

constexpr std::uint64_t kUnreferencedBlobsMax = 200'000;

std::string size_text(std::uint64_t bytes) { return human_bytes(static_cast<double>(bytes)); }

}  // namespace

bool starts_document(std::string_view bytes) {
  if (bytes.starts_with('{')) return bytes.size() == 1 || std::string_view("\"} \t\r\n").contains(bytes[1]);
  return bytes.starts_with("\xd2\x84");
}

Result<> check_stored(const TeamBytes& team, std::uint64_t open_parts) {
  const std::uint64_t stored = team.stored + team.committing;
  if (stored - std::min({open_parts, team.limit, stored}) < team.limit) return {};
  return fail(
      Code::kDenied,
      "quota exceeded: {0} stores {1}, and its limit is {2}; delete images, delete untagged ones with `kraken gc "
      "free --untagged '{0}'`, or have the quota raised",
      team.pattern, size_text(stored), size_text(team.limit));
}

Result<> check_unreferenced(const TeamBytes& team, std::uint64_t blob_bytes, bool is_document) {
  if (blob_bytes > team.limit && !is_document)
    return fail(Code::kDenied, "quota exceeded: the blob has at least {}; {} stores {}, and its limit is {}",
                size_text(blob_bytes), team.pattern, size_text(team.stored), size_text(team.limit));
  const std::uint64_t held = team.unreferenced + team.open_here + team.open_elsewhere;
  // What is stored beyond the quota takes from the bound, so that the sum has one too.
  const std::uint64_t beyond = std::min(team.stored - std::min(team.stored, team.limit), team.limit);
  const std::uint64_t counted = is_document ? held - std::min(held, kExcessBytesMax) : held + beyond;
  if (counted / kUnreferencedFactor <= team.limit && team.unreferenced_blobs < kUnreferencedBlobsMax) return {};
  return fail(
      Code::kDenied,
      "quota exceeded: deleted images and unfinished pushes of {0} hold {1} in {2} blobs (limits: {3} and {4}); "
      "free them with `kraken gc free '{0}'`",
      team.pattern, size_text(held), team.unreferenced_blobs,
      size_text(kUnreferencedFactor * team.limit - (is_document ? 0 : beyond)), kUnreferencedBlobsMax);
}

}  // namespace kraken::teams
