// The tables in docs/formats are those that the declarations give. KRAKEN_UPDATE=1 rewrites them.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <sstream>

#include "src/node/metadata/setting_kinds.h"
#include "src/node/metadata/state/tables.h"

namespace kraken::metadata::state {
namespace {

/// Compares the Markdown table that starts with the line `header`.
void expect_table(const std::string& page, const std::string& header, const std::string& rows) {
  const std::string path = "docs/formats/" + page;
  std::string text = (std::ostringstream() << std::ifstream(path).rdbuf()).str();
  const std::size_t start = text.find("\n" + header + "\n");
  ASSERT_NE(start, std::string::npos) << path << " has no table " << header;
  const std::size_t first = text.find('\n', start + header.size() + 2) + 1;
  const std::size_t size = std::min(text.find("\n\n", first - 1), text.size() - 1) + 1 - first;
  if (std::getenv("KRAKEN_UPDATE") != nullptr) {
    std::ofstream(path) << text.replace(first, size, rows);
  } else {
    EXPECT_EQ(text.substr(first, size), rows) << path << " is out of date; run this test with KRAKEN_UPDATE=1";
  }
}

const char* notation(const Repository& /*part*/) { return " repository `00`"; }
const char* notation(const TagName& /*part*/) { return " tag"; }
const char* notation(const Terminated<TagName>& /*part*/) { return " tag `00`"; }
const char* notation(const Digest& /*part*/) { return " digest"; }
const char* notation(const Terminated<Digest>& /*part*/) { return " digest as text `00`"; }
const char* notation(const HashedName& /*part*/) { return " hashed name"; }
const char* notation(const std::string& /*part*/) { return " bytes"; }
const char* notation(const PushId& /*part*/) { return " push"; }
const char* notation(const TaskKey& /*part*/) { return " due:time index:u64 ordinal:u32"; }
const char* notation(const InfoHash& /*part*/) { return " infohash:20"; }
const char* notation(const PeerId& /*part*/) { return " peer id:20"; }
const char* notation(std::uint8_t /*part*/) { return " u8"; }
const char* notation(std::uint64_t /*part*/) { return " u64"; }

/// One line for each text, with the tables and kinds of setting for which `text_of` gives it. Empty: no line.
std::string grouped_by(auto text_of) {
  std::vector<std::pair<std::string_view, std::string>> groups;
  const auto add = [&](std::string_view name, std::string_view text) {
    if (text.empty()) return;
    const auto known = std::ranges::find(groups, text, [](const auto& group) { return group.first; });
    if (known == groups.end()) {
      groups.emplace_back(text, fmt::format("`{}`", name));
    } else {
      known->second += fmt::format(", `{}`", name);
    }
  };
  for_each_table([&](const auto& table) { add(table.name, text_of(table)); });
  for_each_setting_kind([&](const auto& kind) { add(kind.prefix, text_of(kind)); });
  std::string rows;
  for (const auto& [text, names] : groups) rows += fmt::format("| {} | {} |\n", names, text);
  return rows;
}

TEST(SchemaPages, ListTheKeys) {
  std::string rows;
  for_each_table([&]<class T>(const T& table) {
    std::string parts;
    std::apply([&](const auto&... part) { ((parts += notation(part)), ...); }, typename T::Parts());
    rows += fmt::format("| `{}` | `{}` | shard `{:02x}`{} | {} |\n", std::string_view(table.name),
                        kv::name(table.kFamily), table.kKind, parts, std::string_view(table.about));
  });
  expect_table("metadata.md", "| Table | Family | Key | Value |", rows);
}

TEST(SchemaPages, ListTheSettings) {
  std::string rows;
  for_each_setting_kind([&](const auto& kind) {
    rows += fmt::format("| `{}` | {} |\n", std::string_view(kind.prefix), std::string_view(kind.about));
  });
  expect_table("metadata.md", "| Prefix | Rest of the name, and value |", rows);
}

TEST(SchemaPages, SayWhatEndsEachKind) {
  expect_table("lifetimes.md", "| Table or setting | Ends |", grouped_by([](const auto& kind) { return kind.ends; }));
}

TEST(SchemaPages, SayWhatBackupsSave) {
  const auto notes = [](bool is_saved) {
    return grouped_by([&](const auto& kind) {
      return kind.backup.is_saved == is_saved ? std::string_view(kind.backup.note) : std::string_view();
    });
  };
  expect_table("backup.md", "| Saved | With |", notes(true));
  expect_table("backup.md", "| Not saved | After a restore |", notes(false));
}

}  // namespace
}  // namespace kraken::metadata::state
