// What `kraken doctor` makes of what it sees. Nothing here is dialled.

#include "tools/doctor/doctor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/temporary_folder.h"

namespace kraken::doctor {
namespace {

using testing::HasSubstr;

Finding only(const Findings& findings) {
  EXPECT_EQ(1U, findings.all().size());
  return findings.all().empty() ? Finding{} : findings.all().front();
}

Bind bind(std::vector<std::string> others) {
  return {.key = "node.host",
          .addresses = {.host = "127.0.0.1", .told = {}, .cluster = {}, .beyond_loopback = false},
          .others = std::move(others),
          .ports = {},
          .running = true,
          .who = "the other nodes"};
}

TEST(DoctorAddresses, LoopbackAloneIsBadOnceTheClusterIsElsewhere) {
  Findings findings;
  check_addresses(bind({"127.0.0.2", "10.0.0.2"}), findings);
  const Finding found = only(findings);
  EXPECT_EQ(Finding::Kind::kBad, found.kind) << found.text;
  EXPECT_THAT(found.text,
              HasSubstr("which the other nodes cannot reach, but the cluster includes 10.0.0.2. Set node.host"));
}

TEST(DoctorAddresses, AClusterOnLoopbackIsGoodThere) {
  Findings findings;
  check_addresses(bind({"127.0.0.2", "localhost"}), findings);
  EXPECT_EQ(Finding::Kind::kGood, only(findings).kind) << only(findings).text;
}

TEST(DoctorRoom, SaysHowMuchToFree) {
  Room room{.key = "metadata.path",
            .path = "/x",
            .space = file::DiskSpace{.total_bytes = 100U << 20U, .available_bytes = 10U << 20U},
            .needed = 10U << 20U,
            .reserve = "metadata.reserve"};
  Findings good;
  check_room(room, good);
  EXPECT_EQ(Finding::Kind::kGood, only(good).kind);
  room.needed = 30U << 20U;
  Findings bad;
  check_room(room, bad);
  EXPECT_EQ(Finding::Kind::kBad, only(bad).kind);
  EXPECT_THAT(only(bad).text, HasSubstr("the disk is full. Free 20.0 MB or lower metadata.reserve"));
}

TEST(DoctorFolder, TheNearestThatIsThereCounts) {
  const test::TemporaryFolder folder;
  Findings findings;
  check_folder("blobs.path", folder.path() / "not" / "yet", findings);
  EXPECT_EQ(Finding::Kind::kGood, only(findings).kind) << only(findings).text;
  EXPECT_EQ(folder.path(), visible(folder.path() / "not" / "yet"));
}

}  // namespace
}  // namespace kraken::doctor
