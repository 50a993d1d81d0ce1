// The body of a copy, as its taker reads it.

#include "src/node/blobs/receiving/spans.h"

#include "src/node/blobs/receiving/ingest.h"
#include "tests/unit/src/node/blobs/cluster.h"

namespace kraken::blobs {
namespace {

/// The blob's bytes of a body that has two spans at most.
Result<std::string> blob_in(std::string body) {
  net::Loops loops(1);
  std::string blob(2 * Midstates::kSpanBytes + 1, '\0');
  http::BodyReader reader = without_midstates(test::Cluster::body(std::move(body)), std::make_shared<Midstates>());
  KR_TRY(const std::size_t got, net::block_on(loops.at(0).executor(), fill(blob, std::move(reader))));
  blob.resize(got);
  return blob;
}

TEST(Spans, ABodyMayEndAnywhereButWithinMidstates) {
  const std::string midstates(Midstates::kBytes, 'm');
  const std::string span = test::pattern(Midstates::kSpanBytes);
  EXPECT_EQ(blob_in("").value(), "");
  EXPECT_TRUE(blob_in(midstates + span).value() == span);
  EXPECT_TRUE(blob_in(midstates + span + midstates + "rest").value() == span + "rest");
  for (const std::string& cut : {midstates.substr(1), midstates + span + "m"}) {
    const auto read = blob_in(cut);
    ASSERT_FALSE(read);
    EXPECT_EQ(read.error().code, Code::kInvalidArgument);
  }
}

}  // namespace
}  // namespace kraken::blobs
