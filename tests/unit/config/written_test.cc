// Configuration as people write it: what a file says, which values that gives, and what is refused with which words.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "config/load.h"
#include "config/text.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::config {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class Written : public testing::Test {
 protected:
  LoadOptions options(const std::string& bytes) {
    LoadOptions out;
    out.file = temporary_.path() / "node.yaml";
    out.environment = [](const std::string& name) {
      return name == "SET" ? std::optional<std::string>("a, b,c") : std::nullopt;
    };
    std::ofstream(out.file, std::ios::binary) << bytes;
    return out;
  }
  Loaded<NodeConfig> load(const std::string& bytes) {
    auto loaded = load_node(options(bytes));
    EXPECT_TRUE(loaded) << bytes << "\n" << loaded.error().detail;
    return loaded ? *std::move(loaded) : Loaded<NodeConfig>{};
  }
  NodeConfig good(const std::string& bytes) {
    auto loaded = load(bytes);
    EXPECT_THAT(loaded.doubts, IsEmpty()) << bytes;
    return std::move(loaded.config);
  }
  std::string refused(const std::string& bytes) {
    const auto loaded = load_node(options(bytes));
    EXPECT_FALSE(loaded) << bytes;
    return loaded ? "" : loaded.error().detail;
  }

  const kraken::test::TemporaryFolder temporary_;
};

// A file that every case begins with; its last line is line 11.
const std::string kThree =
    "node:\n  host: 127.0.0.1\nhashstate:\n  127.0.0.1: {label: a}\n  127.0.0.2: {label: b}\n  127.0.0.3: {label: "
    "c}\nmetadata:\n  path: /srv/metadata\nblobs:\n"
    "  path: /srv/blobs\n  reserve: 10GB\n";

TEST_F(Written, SizesAndTimesInEveryUsualForm) {
  for (const char* size : {"10GB", "10GiB", "10 gib", "10Gi", "10240MB"}) {
    const NodeConfig config = good(fmt::format("blobs: {{reserve: {}}}\n", size));
    EXPECT_EQ(config.blobs.reserve, 10 * kGiB) << size;
    EXPECT_THAT(print(config), HasSubstr("reserve: 10GB\n")) << size;
  }
  EXPECT_EQ(good(kThree + "  upload_ttl: 5min\n").blobs.upload_ttl, 5min);
  EXPECT_EQ(good(kThree + "  upload_ttl: 1d\n").blobs.upload_ttl, 24h);
  EXPECT_EQ(good(kThree + "  upload_ttl: 1h 30m\n").blobs.upload_ttl, 90min);
}

TEST_F(Written, ABareNumberIsNanosecondsAsInStockAndHardlyMeantSo) {
  const auto loaded = load("http: {drain: 10}\n");
  EXPECT_EQ(loaded.config.http.drain, Duration(10));
  EXPECT_THAT(
      loaded.doubts,
      ElementsAre(HasSubstr("node.yaml:1: http.drain is 10 nanoseconds because it has no unit; did you mean 10s?")));
  EXPECT_THAT(refused("blobs: {upload_ttl: 30}\n"), AllOf(HasSubstr("did you mean 30s?"), HasSubstr("at least 1s")));
  EXPECT_EQ(good("http: {drain: 10000000000}\n").http.drain, 10s);
}

TEST_F(Written, LetterCaseMeansNothingInWordsAndHosts) {
  const NodeConfig config = good("log: {level: WARN, format: Json}\nhashring: {hash: MURMUR3}\nblobs: {sync: False}\n");
  EXPECT_EQ(config.log.level, "warn");
  EXPECT_EQ(config.log.format, "json");
  EXPECT_EQ(config.hashring.hash, "murmur3");
  EXPECT_FALSE(config.blobs.sync);
  const HostIdentity nowhere;
  EXPECT_EQ(
      *own_label(good("node: {host: LOCALHOST}\nhashstate: {LOCALHOST: {label: a}, 127.0.0.2: {label: b}}\n"), nowhere),
      "a");
  EXPECT_EQ(*own_label(good("node: {host: localhost}\nhashstate: {LocalHost.: {label: a}, 127.0.0.2: {label: b}}\n"),
                       nowhere),
            "a");
}

TEST_F(Written, BracketsOfAnAddressAreDroppedEverywhere) {
  const NodeConfig config = good(
      "node: {host: \"[::1]\"}\nhashstate: {\"[::1]\": {label: a}}\ncluster: {hosts: [\"[::1]\", \"[::1]:15002\"], "
      "static: [\"[fd00::1]\"]}\n");
  EXPECT_EQ(config.node.host, "::1");
  EXPECT_EQ(config.hashstate.front().host, "::1");
  EXPECT_THAT(config.cluster.hosts, ElementsAre("::1", "[::1]:15002"));
  EXPECT_THAT(config.cluster.members, ElementsAre("fd00::1"));
}

TEST_F(Written, AnchorsAndMergesAndKeysThatHoldThem) {
  const NodeConfig config = good(
      "x-defaults: &usual\n  weight: 70\n  label: none\nx-more: &more {weight: 5}\nhashstate:\n  127.0.0.1:\n    <<: "
      "*usual\n    label: a\n"
      "  127.0.0.2:\n    label: b\n    <<: [*more, *usual]\n  127.0.0.3: {label: c, weight: 1}\n");
  EXPECT_EQ(config.hashstate,
            (std::vector<HashstateEntry>{{"127.0.0.1", "a", 70}, {"127.0.0.2", "b", 5}, {"127.0.0.3", "c", 1}}));
  EXPECT_THAT(refused("blobs:\n  <<: 5\n"), AllOf(HasSubstr("node.yaml:2"), HasSubstr("`<<` takes a map")));
  EXPECT_THAT(refused("blobs: {x-path: /a}\n"), HasSubstr("unknown key blobs.x-path"));
  EXPECT_THAT(refused("blobs: *nobody\n"), HasSubstr("node.yaml:1"));
}

TEST_F(Written, AnEmptyFileSaysNothing) {
  for (const char* text : {"", "\n", "# nothing yet\n", "---\n", "\xEF\xBB\xBF", "{}\n"})
    EXPECT_TRUE(load(text).is_empty) << text;
  EXPECT_FALSE(load(kThree).is_empty);
}

TEST_F(Written, AQuoteThatIsNotClosedOnItsLine) {
  const std::string head = "node:\n  host: 127.0.0.1\nhashstate:\n  127.0.0.1: {label: a}\nmetadata:\n";
  for (const std::string quote : {"\"", "'", "!!str \"", "&p '"}) {
    const auto loaded = load(head + "  path: " + quote + "/srv/metadata\nblobs:\n  path: /srv/blobs\n");
    EXPECT_THAT(loaded.doubts, ElementsAre(HasSubstr("node.yaml:6: the quote that opens on line 6 is never closed")))
        << quote;
    EXPECT_THAT(loaded.config.metadata.path, HasSubstr("/srv/metadata blobs:")) << "as it is written";
  }
  EXPECT_THAT(load(head + "  path: \"/srv/a\nblobs:\n  path: /srv/b\"\n").doubts,
              ElementsAre(HasSubstr("opens on line 6 closes on line 8")));
  EXPECT_EQ(good("blobs: {path: '/it''s \"here\"'}\nnode: {label: \"a \\\" b\"}\n").blobs.path, "/it's \"here\"");
  EXPECT_EQ(good("# it's a comment\nnode: {label: it's}\n").node.label, "it's");
}

TEST_F(Written, QuotesAndSpacesThatOnlyLookLikeThem) {
  EXPECT_THAT(load("blobs: {path: \xE2\x80\x9C/srv/blobs\xE2\x80\x9D}\n").doubts,
              ElementsAre(HasSubstr("typographic quote or space")));
  EXPECT_THAT(load("blobs: {path: '\"/srv/blobs\"'}\n").doubts, ElementsAre(HasSubstr("quotes included")));
}

TEST_F(Written, OfSeveralDocumentsTheFirstCounts) {
  const auto two = load("---\n" + kThree + "---\nnode:\n  label: other\n");
  EXPECT_EQ(two.config.node.label, "");
  EXPECT_EQ(two.config.blobs.path, "/srv/blobs");
  EXPECT_THAT(two.doubts, ElementsAre(HasSubstr("node.yaml:13: a second document begins on line 13")));
  EXPECT_THAT(load("---\n---\nnode: {label: a}\n").doubts, ElementsAre(HasSubstr("line 2")));
  EXPECT_THAT(load("node: {label: a}\n...\nnode: {label: b}\n").doubts, ElementsAre(HasSubstr("line 3")));
  EXPECT_EQ(good("%YAML 1.1\n---\n# the only one\n" + kThree + "...\n---\n# nothing more\n").blobs.path, "/srv/blobs");
}

TEST_F(Written, TabsIndentNothing) {
  EXPECT_THAT(refused("node:\n\thost: 127.0.0.1\n"), HasSubstr("node.yaml:2: line 2 is indented with tabs"));
  EXPECT_THAT(refused(kThree + "\tsync: true\n"), HasSubstr("line 12"));
  EXPECT_EQ(good("node:\t\n  host:\t127.0.0.1\t# here\n\t# a comment\n").node.host, "127.0.0.1");
}

TEST_F(Written, NoBreakSpacesOfAWebPageAreSpaces) {
  EXPECT_EQ(good("node:\n\xC2\xA0\xC2\xA0host:\xC2\xA0"
                 "127.0.0.1\n")
                .node.host,
            "127.0.0.1");
  const auto meant = load("blobs: {path: /srv/my\xC2\xA0 blobs}\n");
  EXPECT_EQ(meant.config.blobs.path, "/srv/my\xC2\xA0 blobs");
  EXPECT_THAT(meant.doubts, ElementsAre(HasSubstr("typographic quote or space")));
}

TEST_F(Written, WarningsDoNotQuoteCredentials) {
  EXPECT_THAT(load("backends: [{namespace: '.*', backend: {s3: {region: r, bucket: $BUCKET, name_path: identity,\n"
                   "  root_directory: /r, aws_access_key_id: a, aws_secret_access_key: se$cret,\n"
                   "  aws_session_token: to`ken}}}]\n")
                  .doubts,
              ElementsAre(HasSubstr("to expand $BUCKET")));
}

TEST_F(Written, VariablesAndCommandsOfAShell) {
  EXPECT_THAT(refused("node: {host: $NOPE}\n"),
              AllOf(HasSubstr("node.yaml:1: node.host is \"$NOPE\"; to expand $NOPE, write ${NOPE}"),
                    testing::Not(HasSubstr("TLS"))));
  EXPECT_THAT(load("blobs: {path: $HOME/blobs}\n").doubts, ElementsAre(HasSubstr("to expand $HOME, write ${HOME}")));
  EXPECT_THAT(load("hashstate: {$NODE_1: {label: a}, 127.0.0.1: {label: b}}\n").doubts,
              ElementsAre(HasSubstr("a key of hashstate is \"$NODE_1\"")));
  EXPECT_THAT(load("metadata: {path: /srv/$(hostname)}\n").doubts,
              ElementsAre(HasSubstr("command substitution is not supported")));
  EXPECT_EQ(good("cluster: {token: pa$$word$1$and, hosts: \"${SET}\"}\n").cluster.token, "pa$$word$1$and");
  EXPECT_THAT(good("cluster: {hosts: \"${SET}\"}\n").cluster.hosts, ElementsAre("a", "b", "c"));
}

TEST_F(Written, ATildeIsAFoldersNameAndNobodyMeansThat) {
  const auto loaded = load("blobs: {path: ~/blobs}\n");
  EXPECT_EQ(loaded.config.blobs.path, "~/blobs") << "where the blobs may already be";
  EXPECT_THAT(loaded.doubts, ElementsAre(HasSubstr("~ is not expanded")));
  EXPECT_EQ(good("blobs: {path: ~}\n").blobs.path, NodeConfig{}.blobs.path);
}

TEST_F(Written, AHostHasNoPortAndIsOneNode) {
  EXPECT_THAT(
      load("hashstate: {127.0.0.1: {label: a}, \"127.0.0.2:15002\": {label: b}}\n").doubts,
      ElementsAre(HasSubstr("the host of b in the hashstate is \"127.0.0.2:15002\"; use a host name or IP address "
                            "without scheme and port")));
  EXPECT_THAT(load("hashstate: {localhost: {label: a}, LOCALHOST: {label: b}}\nnode: {label: a}\n").doubts,
              ElementsAre(HasSubstr("the same host twice")));
}

TEST_F(Written, EveryEncodingAndLineEnd) {
  const std::string text = "# \xC3\xBC\nnode: {host: 127.0.0.1}\nblobs: {path: /b\xC3\xBC\xF0\x9F\x90\x99}\n";
  std::u16string wide = u"# \u00FC\nnode: {host: 127.0.0.1}\nblobs: {path: /b\u00FC\U0001F419}\n";
  std::string little, big;
  for (const char16_t unit : wide) {
    little += {static_cast<char>(unit & 0xFF), static_cast<char>(unit >> 8)};
    big += {static_cast<char>(unit >> 8), static_cast<char>(unit & 0xFF)};
  }
  std::string windows, old_mac;
  for (const char c : text) {
    windows += c == '\n' ? "\r\n" : std::string(1, c);
    old_mac += c == '\n' ? '\r' : c;
  }
  for (const std::string& bytes : {text, "\xEF\xBB\xBF" + text, "\xFF\xFE" + little, little, "\xFE\xFF" + big, big,
                                   windows, old_mac, "\xEF\xBB\xBF" + windows})
    EXPECT_EQ(good(bytes).blobs.path, "/b\xC3\xBC\xF0\x9F\x90\x99") << testing::PrintToString(bytes.substr(0, 12));

  const auto latin = load("# f\xFCr alle\nblobs: {path: /b\xFC}\n");
  EXPECT_EQ(latin.config.blobs.path, "/b\xFC") << "the folder's name as it is written";
  EXPECT_THAT(latin.doubts, ElementsAre(HasSubstr("node.yaml:2: blobs.path is not valid UTF-8")));
  EXPECT_EQ(good("# f\xFCr alle\nblobs: {path: /b}\n").blobs.path, "/b");
}

}  // namespace
}  // namespace kraken::config
