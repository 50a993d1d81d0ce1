// Whose value wins when a restored cluster resumes beside its backend.

#include "src/node/backup/newer_value.h"

#include <gtest/gtest.h>

namespace kraken::backup {
namespace {

constexpr std::uint64_t kEarlier = 99, kOwnVersion = 100, kLater = 101;

struct ResumeCase {
  const char* name = "";
  bool is_deleted_here = false;
  std::optional<Digest> there = {};
  std::optional<catalog::BackendVersion> version = {};
  bool backend_deletes = true;
  std::optional<Newer> expected = {};
};

TEST(NewerValue, FollowsFromTheBackendsVersion) {
  const Digest ours = Digest::of("ours"), theirs = Digest::of("theirs");
  const auto set = [](std::uint64_t number, const Digest& to) { return catalog::BackendVersion{number, to, false}; };
  const auto deleted = [](std::uint64_t number, const Digest& of) { return catalog::BackendVersion{number, of, true}; };
  const ResumeCase cases[]{
      {.name = "moved after the backup",
       .there = theirs,
       .version = set(kLater, theirs),
       .expected = Newer::kBackendValue},
      {.name = "our move never arrived", .there = theirs, .version = set(kEarlier, theirs), .expected = Newer::kBackup},
      {.name = "a tie", .there = theirs, .version = set(kOwnVersion, theirs), .expected = Newer::kBackup},
      {.name = "deleted after the backup", .version = deleted(kLater, ours), .expected = Newer::kBackendDelete},
      {.name = "pushed after a delete", .version = deleted(kEarlier, ours), .expected = Newer::kBackup},
      {.name = "never written back", .expected = Newer::kBackup},
      {.name = "deleted on both sides",
       .is_deleted_here = true,
       .version = deleted(kLater, ours),
       .expected = Newer::kNeither},
      {.name = "our delete never arrived",
       .is_deleted_here = true,
       .there = ours,
       .version = set(kEarlier, ours),
       .expected = Newer::kBackup},
      {.name = "pushed again after our delete",
       .is_deleted_here = true,
       .there = ours,
       .version = set(kLater, ours),
       .expected = Newer::kBackendValue},
      {.name = "deleted later, where nothing is removed",
       .there = ours,
       .version = deleted(kLater, ours),
       .backend_deletes = false,
       .expected = Newer::kBackendDelete},
      {.name = "equal, where nothing is removed",
       .there = ours,
       .version = set(kOwnVersion, ours),
       .backend_deletes = false,
       .expected = Newer::kNeither},
      {.name = "written by a program without versions", .there = theirs},
      {.name = "overwritten after its version", .there = theirs, .version = set(kLater, Digest::of("third"))},
      {.name = "written again after a later delete",
       .there = theirs,
       .version = deleted(kLater, ours),
       .backend_deletes = false},
  };
  for (const ResumeCase& one : cases) {
    const TagValues tag{.name = QualifiedTag::parse("team/app:v1").value(),
                        .restored = {.digest = ours, .tombstone = one.is_deleted_here},
                        .there = one.there};
    EXPECT_EQ(newer_by_version(tag, kOwnVersion, one.version, one.backend_deletes), one.expected) << one.name;
  }
}

}  // namespace
}  // namespace kraken::backup
