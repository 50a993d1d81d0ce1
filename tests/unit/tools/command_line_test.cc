// What the parser makes of the declarations of all commands, and how their outcomes are printed.

#include "tools/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <set>

namespace kraken::tools {
namespace {

using testing::HasSubstr;
using testing::internal::CaptureStderr;
using testing::internal::CaptureStdout;
using testing::internal::GetCapturedStderr;
using testing::internal::GetCapturedStdout;

std::string as_written(std::string_view help) { return std::string(help); }
std::string only_x(std::string_view /*help*/) { return "x"; }

struct FinishedCommand {
  int code = 0;
  std::string output, errors;
  bool operator==(const FinishedCommand&) const = default;
};

FinishedCommand run_words(std::vector<std::string> words, CommandLine::Wording wording = as_written) {
  CommandLine command_line(wording);
  CaptureStdout();
  CaptureStderr();
  const auto ended = command_line.parse(std::move(words));
  const ExitCode code = ended ? *ended : command_line.run();
  return {code, GetCapturedStdout(), GetCapturedStderr()};
}

/// Returns the usage error, which is empty if the words are accepted. The command does not run.
std::string usage_error(std::vector<std::string> words, CommandLine::Wording wording = as_written) {
  CaptureStderr();
  const auto ended = CommandLine(wording).parse(std::move(words));
  const std::string errors = GetCapturedStderr();
  EXPECT_EQ(ended == kExitUsage, !errors.empty());
  return errors;
}

void for_each_command(const CLI::App& app, const std::function<void(const CLI::App&)>& visit) {
  visit(app);
  for (const CLI::App* below : app.get_subcommands([](const CLI::App*) { return true; }))
    for_each_command(*below, visit);
}

std::set<std::string> names_of(const std::set<CLI::Option*>& options) {
  std::set<std::string> names;
  for (const CLI::Option* option : options) names.insert(option->get_name());
  return names;
}

/// Returns everything that the parser knows, except for the help.
std::vector<std::string> grammar_of(const CommandLine& command_line) {
  std::vector<std::string> lines;
  for_each_command(command_line.tree(), [&](const CLI::App& app) {
    lines.push_back(
        fmt::format("{} {} {}", app.get_name(), fmt::join(app.get_aliases(), ","), app.get_require_subcommand_min()));
    for (const CLI::Option* option : app.get_options()) {
      const auto needs = names_of(option->get_needs()), excludes = names_of(option->get_excludes());
      lines.push_back(fmt::format("{} {} {} {}-{} {} {} needs {} excludes {}", option->get_name(true, true),
                                  option->get_type_name(), option->get_required(), option->get_expected_min(),
                                  option->get_expected_max(), option->get_default_str(), option->get_envname(),
                                  fmt::join(needs, ","), fmt::join(excludes, ",")));
    }
  });
  return lines;
}

TEST(CommandLineTest, EveryCommandAndOptionIsDescribed) {
  for_each_command(CommandLine().tree(), [](const CLI::App& app) {
    EXPECT_FALSE(app.get_description().empty()) << app.get_name();
    for (const CLI::Option* option : app.get_options())
      EXPECT_FALSE(option->get_description().empty()) << app.get_name() << " " << option->get_name();
  });
}

TEST(CommandLineTest, ReplacingEveryHelpTextChangesNoBehaviour) {
  const CommandLine usual, reworded(only_x);
  for_each_command(reworded.tree(), [](const CLI::App& app) {
    EXPECT_EQ(app.get_description(), "x");
    for (const CLI::Option* option : app.get_options()) {
      const bool is_built_in =
          option == app.get_help_ptr() || option == app.get_help_all_ptr() || option == app.get_version_ptr();
      EXPECT_TRUE(is_built_in || option->get_description() == "x") << app.get_name() << " " << option->get_name();
    }
  });
  EXPECT_EQ(grammar_of(usual), grammar_of(reworded));

  EXPECT_EQ(usage_error({"status", "--timeout", "10m", "--ca", "/dev/null/absent"}, only_x),
            usage_error({"status", "--ca", "/dev/null/absent"}));
  EXPECT_EQ(usage_error({"status", "--watch", "1m", "--timeout", "10m"}, only_x), "");
  const std::vector<std::string> removal{"user", "rm", "alice", "--host", "a:b", "--if-exists", "--json"};
  EXPECT_THAT(run_words(removal, only_x).output, HasSubstr("kraken.result/1"));
  EXPECT_TRUE(run_words(removal, only_x) == run_words(removal));
}

TEST(CommandLineTest, WrongWordsAreRefused) {
  EXPECT_EQ(usage_error({"status", "--host", "127.0.0.9", "-o", "json"}), "");
  EXPECT_THAT(usage_error({"status", "--hots", "x"}), HasSubstr("--hots"));
  EXPECT_THAT(usage_error({"status", "-o", "xml"}), HasSubstr("xml"));
  EXPECT_THAT(usage_error({"status", "--watch", "48h"}), HasSubstr("172800"));
  EXPECT_THAT(usage_error({"inspect", "scan"}), HasSubstr("family is required"));
  EXPECT_THAT(usage_error({"inspect", "families", "--data", "x", "--host", "y"}), HasSubstr("--data excludes --host"));
  EXPECT_THAT(usage_error({"node"}), HasSubstr("--config is required"));
  EXPECT_THAT(usage_error({"cert", "token", "--revoke", ""}), HasSubstr("is required")) << "it must not create a token";
}

TEST(CommandLineTest, OptionsOfAGroupCountForItsSubcommand) {
  EXPECT_EQ(usage_error({"inspect", "--column_family=tag", "get", "app:v1"}), "");
  EXPECT_THAT(usage_error({"inspect", "--db=x", "families", "--host", "y"}), HasSubstr("--data excludes --host"));
}

TEST(CommandLineTest, AValueIsPrintedAsTextOrAsJson) {
  EXPECT_THAT(run_words({"routes"}).output, testing::StartsWith("METHODS "));
  const FinishedCommand json = run_words({"routes", "--json"});
  EXPECT_THAT(json.output, testing::StartsWith("{\n  \"routes\": ["));
  EXPECT_TRUE(json == run_words({"routes", "-o", "json"}));
}

TEST(PrinterTest, CollectsLinesForAClientWithoutJson) {
  Printer out(Output::kLines);
  CaptureStdout();
  out.print("one\n");
  out.finish(out.conclude({Value{"two\x1b\n"}, kExitPartial}));
  EXPECT_EQ(GetCapturedStdout(), R"({
  "schema": "kraken.result/1",
  "exit_code": 8,
  "lines": [
    "one",
    "two\\x1b"
  ]
}
)");
}

TEST(PrinterTest, JsonLeavesOutWhatIsOnlyText) {
  Printer out(Output::kJson);
  CaptureStdout();
  out.emit({"text\n", "{}"});
  out.emit(only_as_text("total\n"));
  out.emit({"without JSON\n"});
  EXPECT_EQ(GetCapturedStdout(), "{}\nwithout JSON\n");
}

TEST(OutcomeTest, ChoosesTheExitCode) {
  EXPECT_EQ(Outcome(fail(Code::kInvalidArgument, "")).code, kExitUsage);
  EXPECT_EQ(Outcome(fail(Code::kConflict, "")).code, kExitChanged);
  EXPECT_EQ(failure({Code::kConflict, ""}).code, kExitFailed);
  EXPECT_EQ(Outcome().except_on({}, "").code, kExitOk);
  EXPECT_EQ(Outcome().except_on({"origin1"}, "").code, kExitPartial);
  EXPECT_EQ(Outcome(kExitDamaged).except_on({"origin1"}, "").code, kExitDamaged);
}

}  // namespace
}  // namespace kraken::tools
