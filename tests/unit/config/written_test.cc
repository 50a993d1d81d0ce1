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
  NodeConfig good(const std::string& bytes) { return load(bytes).config; }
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

TEST_F(Written, ANumberNeedsItsUnit) {
  EXPECT_THAT(refused("http: {drain: 10}\n"), HasSubstr("node.yaml:1: http.drain 10 needs a unit, as in 10s"));
  EXPECT_THAT(refused("metadata: {block_cache: 512}\n"), HasSubstr("512 needs a unit, as in 512GB, 512MB"));
  EXPECT_THAT(refused("gc: {history: 12M}\n"), HasSubstr("minutes or months"));
  EXPECT_EQ(good("http: {drain: 0}\nblobs: {reserve: 0}\n").blobs.reserve, 0U);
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
    EXPECT_THAT(refused(head + "  path: " + quote + "/srv/metadata\nblobs:\n  path: /srv/blobs\n"),
                HasSubstr("node.yaml:6: the quote that opens on line 6 is never closed"))
        << quote;
  }
  EXPECT_THAT(refused(head + "  path: \"/srv/a\nblobs:\n  path: /srv/b\"\n"),
              HasSubstr("opens on line 6 closes on line 8"));
  EXPECT_THAT(refused("gc:\n  scanners:\n  - 'a\n  - b'\n"), HasSubstr("opens on line 3 closes on line 4"));
  EXPECT_EQ(good("node:\n  zone: 'a long\n    name'\n").node.zone, "a long name");
  EXPECT_THAT(good("gc:\n  scanners:\n  - 'a long\n    name'\n").gc.scanners, ElementsAre("a long name"));
  EXPECT_EQ(good("blobs: {path: '/it''s \"here\"'}\nnode: {label: \"a \\\" b\"}\n").blobs.path, "/it's \"here\"");
  EXPECT_EQ(good("# it's a comment\nnode: {label: it's}\n").node.label, "it's");
}

TEST_F(Written, QuotesAndSpacesThatOnlyLookLikeThem) {
  EXPECT_THAT(refused("blobs: {path: \xE2\x80\x9C/srv/blobs\xE2\x80\x9D}\n"), HasSubstr("typographic quote or space"));
  EXPECT_THAT(refused("blobs: {path: '\"/srv/blobs\"'}\n"), HasSubstr("two pairs of quotes"));
}

TEST_F(Written, ASecondDocumentIsRefused) {
  EXPECT_THAT(refused("---\n" + kThree + "---\nnode:\n  label: other\n"),
              HasSubstr("node.yaml:13: a second document begins on line 13"));
  for (const char* text : {"---\n---\nnode: {label: a}\n", "node: {label: a}\n...\nnode: {label: b}\n",
                           "  node: {label: a}\nlog: {level: warn}\n", "{node: {label: a}}\nlog: {level: warn}\n",
                           "{node: {label: a}},\nlog: {level: warn}\n"})
    EXPECT_THAT(refused(text), HasSubstr("a second document")) << text;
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
  EXPECT_THAT(refused("blobs: {path: /srv/my\xC2\xA0 blobs}\n"), HasSubstr("typographic quote or space"));
}

TEST_F(Written, CredentialsMayBeAnyBytes) {
  const std::string error = refused(
      "backends: [{namespace: '.*', backend: {s3: {region: r, bucket: $BUCKET, name_path: identity,\n"
      "  root_directory: /r, aws_access_key_id: a, aws_secret_access_key: se$CRET,\n"
      "  aws_session_token: to`ken}}}]\n");
  EXPECT_THAT(error, AllOf(HasSubstr("write ${BUCKET}"), testing::Not(HasSubstr("aws_"))));
}

TEST_F(Written, VariablesAndCommandsOfAShell) {
  EXPECT_THAT(refused("node: {host: $NOPE}\n"),
              HasSubstr("node.yaml:1: node.host contains $NOPE, which is not expanded; write ${NOPE}"));
  EXPECT_THAT(refused("blobs: {path: /srv/$name/blobs}\n"), HasSubstr("write ${name}"));
  EXPECT_THAT(refused("hashstate: {$NODE_1: {label: a}, 127.0.0.1: {label: b}}\n"),
              HasSubstr("a key of hashstate contains $NODE_1"));
  EXPECT_THAT(refused("metadata: {path: /srv/$(hostname)}\n"), HasSubstr("command substitution is not supported"));
  EXPECT_EQ(good("cluster: {token: pa$$word$1$and}\n").cluster.token, "pa$$word$1$and");
  EXPECT_THAT(good("gc: {scanners: \"${SET}\"}\n").gc.scanners, ElementsAre("a", "b", "c"));
}

TEST_F(Written, ADirectoryThatExistsMayHaveAnyName) {
  const std::string directory = temporary_.path() / "$HOME";
  const std::string text = "blobs: {path: '" + directory + "/blobs'}\n";
  EXPECT_THAT(refused(text), HasSubstr("write ${HOME}"));
  std::filesystem::create_directory(directory);
  EXPECT_EQ(good(text).blobs.path, directory + "/blobs");
}

TEST_F(Written, ATildeIsAFoldersNameAndNobodyMeansThat) {
  EXPECT_THAT(refused("blobs: {path: ~/blobs}\n"), HasSubstr("not expanded to the home directory"));
  EXPECT_EQ(good("blobs: {path: ~}\n").blobs.path, NodeConfig{}.blobs.path);
}

TEST_F(Written, AHostHasNoPortAndIsOneNode) {
  EXPECT_THAT(refused("hashstate: {127.0.0.1: {label: a}, \"127.0.0.2:15002\": {label: b}}\n"),
              HasSubstr("the host of b in the hashstate is \"127.0.0.2:15002\"; use a host name or IP address without "
                        "scheme and port"));
  EXPECT_THAT(refused("hashstate: {localhost: {label: a}, LOCALHOST: {label: b}}\nnode: {label: a}\n"),
              HasSubstr("the same host twice"));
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

  EXPECT_THAT(refused("# f\xFCr alle\nblobs: {path: /b\xFC}\n"),
              HasSubstr("node.yaml:2: blobs.path is not valid UTF-8"));
  EXPECT_EQ(good("# f\xFCr alle\nblobs: {path: /b}\n").blobs.path, "/b");
}

}  // namespace
}  // namespace kraken::config
