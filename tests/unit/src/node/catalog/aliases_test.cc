// What a SHA-512 stands for, on a port that is one state machine in memory.

#include "src/node/metadata/aliases.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>

#include "src/node/catalog/lookup.h"
#include "tests/support/spawn.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::metadata::test {
namespace {

const DigestName kName = DigestName::sha512_of("a");
const Digest kContent = Digest::of("a");

class Aliases : public testing::Test {
 protected:
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::run_to_end(loop_, std::move(task));
  }

  const Repository repository = Repository::parse("library/app").value();
  FakePort port{Shards::make(8).value()};
  Client client{port, port.shards(), port.blocks};
  catalog::Catalog catalog{
      client, {}, {.sparse_indexes = [](const Repository& in) { return in.str() == "mirror/app"; }}};

 private:
  boost::asio::io_context loop_;
};

Descriptor described(const DigestName& name) {
  Descriptor made{.digest = name.key(), .size = 1, .media_type = {}};
  if (name.is_sha512()) made.sha512 = name;
  return made;
}

TEST_F(Aliases, AreKnownOnceTheyWerePut) {
  EXPECT_EQ(run(content_of(client, kName)).error().code, Code::kNotFound);
  EXPECT_EQ(run(content_of(client, kContent)).value(), kContent) << "its own name, of which nobody has to be asked";
  ASSERT_TRUE(run(put_alias(client, kName, kContent)));
  ASSERT_TRUE(run(put_alias(client, kName, kContent)));
  EXPECT_EQ(run(content_of(client, kName)).value(), kContent);
}

TEST_F(Aliases, AreTranslatedInAManifestAndNamedAsItDoes) {
  ASSERT_TRUE(run(put_alias(client, kName, kContent)));
  const DigestName unknown = DigestName::sha512_of("b");
  std::vector<Descriptor> references = {described(kName), described(Digest::of("c")), described(kContent)};
  EXPECT_TRUE(run(catalog::translate(catalog, repository, references)).value().empty());
  ASSERT_EQ(references.size(), 2U) << "one content under two names is one reference";
  EXPECT_EQ(references[0].digest, kContent);
  EXPECT_EQ(written_as(kContent, references), kName);
  EXPECT_EQ(written_as(Digest::of("c"), references), DigestName(Digest::of("c")));

  references.push_back(described(unknown));
  EXPECT_EQ(run(catalog::translate(catalog, repository, references)).value(),
            (std::vector<DigestName>{unknown, kName, DigestName(Digest::of("c"))}))
      << "none of which was ever pushed";
}

TEST_F(Aliases, ImagesThatAnIndexMayLackAreLeftOut) {
  Descriptor child = described(kName);
  child.is_manifest = true;
  child.media_type = media_type::kOciManifest;
  std::vector<Descriptor> references = {child, described(Digest::of("c"))};
  EXPECT_EQ(run(catalog::translate(catalog, repository, references)).value().size(), 2U);
  EXPECT_TRUE(run(catalog::translate(catalog, Repository::parse("mirror/app").value(), references)).value().empty());
  ASSERT_EQ(references.size(), 1U);
  EXPECT_EQ(references[0].digest, Digest::of("c"));
}

}  // namespace
}  // namespace kraken::metadata::test
