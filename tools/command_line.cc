#include "tools/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <sstream>

#include "config/values.h"
#include "src/base/assert.h"
#include "src/base/build_info.h"
#include "src/base/text.h"
#include "src/net/resolver.h"
#include "tools/admin_session.h"
#include "tools/image_names.h"

namespace kraken::tools {

struct DeclaredCommand {
  Command declaration;
  CLI::App* app;
  CommandLine::Wording wording;

  // The command's `declare` fills these.
  const CLI::Option* server = nullptr;
  bool has_json = false;
  std::vector<CLI::Option*> images{};
  std::vector<std::pair<CLI::Option*, std::string>> needs{};
  std::vector<std::function<void()>> after_parsing{};  // They may throw a CLI::ParseError.

  // These receive the options that many commands share.
  std::string host{}, output{};
  bool json = false, if_exists = false;
};

namespace {

constexpr const char* kFooter = R"(Start here:
  kraken serve                         Try it on this machine
  kraken node  --config node.yaml      Run a cluster node
  kraken agent --config agent.yaml     Run an agent on each host that pulls images
  kraken status                        Show cluster health

Exit codes:
  0    success
  1    the operation failed
  2    invalid arguments
  3    invalid configuration
  4    server unreachable, no quorum, or requests keep failing; retry later
  5    not found
  6    corrupt data
  8    partly done: some hosts, images or attachments were left out
  9    a conditional write lost against another change
  10   `apply --dry-run` found a difference
  70   disk failure in a running node; the node can be restarted
  141  standard output was closed (broken pipe))";

/// Returns CLI11's sentence or, if the first word is no subcommand, the one that was probably meant.
std::string explain_usage(CLI::App& app, const CLI::ParseError& error, const std::string& first) {
  if (first.empty()) return "missing subcommand; see `kraken --help`";
  const auto commands = app.get_subcommands([](const CLI::App*) { return true; });
  std::string nearest;
  std::size_t best = first.size() / 2 + 1;
  for (const CLI::App* one : commands) {
    const std::size_t distance = config::edit_distance(first, one->get_name());
    if (distance == 0) {
      std::string usage = one->get_name();
      for (const CLI::App* below : one->get_subcommands()) usage += " " + below->get_name();
      return fmt::format("{}; see `kraken {} --help`", error.what(), usage);
    }
    if (distance < best) {
      best = distance;
      nearest = one->get_name();
    }
  }
  if (first.starts_with("-")) return fmt::format("{}; see `kraken --help`", error.what());
  if (nearest.empty()) return fmt::format("unknown subcommand {}; see `kraken --help`", first);
  return fmt::format("unknown subcommand {}; did you mean `kraken {}`?", first, nearest);
}

/// Moves aliases to the description: scripts read the first word of each line as the subcommand's name.
class HelpFormatter final : public CLI::Formatter {
 public:
  std::string make_subcommand(const CLI::App* command) const override {
    std::string line =
        fmt::format("  {:<{}} {}", command->get_name(), get_column_width() - 3, command->get_description());
    for (const std::string& alias : command->get_aliases()) line += fmt::format(" (alias: {})", alias);
    return line + "\n";
  }

  /// It makes one section, in which only subcommands are indented by two spaces.
  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode mode) const override {
    if (app->get_parent() != nullptr || mode == CLI::AppFormatMode::All)
      return CLI::Formatter::make_subcommands(app, mode);
    std::string text = "\nSubcommands:\n", group;
    for (const CLI::App* command : app->get_subcommands([](const CLI::App*) { return true; })) {
      if (std::exchange(group, command->get_group()) != command->get_group()) text += fmt::format(" [{}]\n", group);
      text += make_subcommand(command);
    }
    return text;
  }
};

std::string action_help(const CLI::App& app, const ActionHelp& action) {
  std::string text =
      fmt::format("{}\nUsage: kraken {} {} [OPTIONS]\n\nOptions:\n", action.text, app.get_name(), action.usage);
  const std::string wanted = fmt::format("{} ", action.options);
  for (const CLI::Option* option : app.get_options())
    if (option->nonpositional() && wanted.contains(option->get_name() + " "))
      text += CLI::Formatter().make_option(option, false);
  return text;
}

Option with_type(DeclaredCommand& owner, CLI::Option& option, const arg::Type& type) {
  option.type_name(std::string(type.name));
  std::vector<std::string> choices;
  for (const std::string_view choice : split(type.choices, ',')) choices.emplace_back(choice);
  if (!choices.empty()) option.check(CLI::IsMember(choices));
  if (type.check != nullptr)
    option.check([check = type.check](const std::string& value) {
      const Result<> checked = check(value);
      return checked ? std::string() : checked.error().detail;
    });
  if (type.meaning == arg::Meaning::kExistingFile) option.check(CLI::ExistingFile);
  if (type.meaning == arg::Meaning::kExistingDirectory) option.check(CLI::ExistingDirectory);
  if (type.meaning == arg::Meaning::kServer) owner.server = &option;
  if (type.meaning == arg::Meaning::kPodImage) owner.images.push_back(&option);
  return {owner, option};
}

/// `Count` is the type of the number of seconds. A whole number is rounded up.
template <class Count, class Period>
Option add_period(DeclaredCommand& owner, const std::string& names, Period& period, std::string_view help) {
  const auto to_seconds = [](std::string& text) -> std::string {
    if (text.find_first_not_of("0123456789.-") == std::string::npos) return {};
    const auto parsed = config::parse_duration(text);
    if (!parsed) return parsed.error().detail;
    const double seconds = in_seconds(*parsed);
    text = std::is_integral_v<Count> ? fmt::format("{:.0f}", std::ceil(seconds)) : fmt::format("{}", seconds);
    return {};
  };
  CLI::Option* const option = owner.app->add_option_function<Count>(
      names, [&period](const Count& count) { period = Period(count); },
      owner.wording(fmt::format("{}; a unit may follow, as in 10m", help)));
  option->type_name("DURATION")->transform(CLI::Validator(to_seconds, ""));
  option->default_function([&period] { return fmt::format("{:g}", static_cast<double>(period.count())); });
  return {owner, *option};
}

void add_aliases(CLI::App& app, std::string_view alias) {
  if (!alias.empty()) app.alias(std::string(alias));
  for (const auto& [one, other] : {std::pair("ls", "list"), {"list", "ls"}, {"rm", "remove"}, {"remove", "rm"}})
    if (app.get_name() == one) app.alias(other);
}

/// These follow from what the command has declared, so that no command can lack them.
void add_shared_options(DeclaredCommand& owner) {
  Options options(owner);
  if (owner.has_json) options.add("--json", owner.json, "Print JSON, like -o json");
  if (owner.server == nullptr) return;
  if (owner.app->get_option_no_throw("--ca") == nullptr) {
    const auto trust = [](const std::string& file) { ::setenv("KRAKEN_CA", file.c_str(), 1); };
    owner.app->add_option_function<std::string>("--ca", trust, owner.wording("Trust this CA file, like KRAKEN_CA"))
        ->type_name("FILE")
        ->check(CLI::ExistingFile.description(""));
  }
  if (!owner.has_json) options.add("--json", owner.json, "Print the result's lines and the exit code as JSON");
  if (owner.app->check_name("rm"))
    options.add("--if-exists", owner.if_exists, "Exit with 0 instead of 5 if there is nothing to remove");
}

void set_values(CLI::Option& option, std::vector<std::string> values) {
  option.clear();
  option.add_result(std::move(values));
  option.run_callback();
}

/// An option that precedes the subcommand counts unless it also follows it.
void pass_options_down(const CLI::App& group, CLI::App& below) {
  for (const CLI::Option* given : group.get_options()) {
    CLI::Option* const own = below.get_option_no_throw(given->get_name());
    if (given->count() > 0 && own != nullptr && own->count() == 0) set_values(*own, given->results());
  }
}

void use_stored_names(const DeclaredCommand& owner) {
  for (CLI::Option* option : owner.images) {
    std::vector<std::string> names = option->results();
    if (std::ranges::none_of(names, begins_with_host)) continue;
    const AdminSession cluster(owner.server->count() > 0 ? owner.server->results().back() : "");
    for (std::string& name : names) name = stored_name(cluster, name);
    set_values(*option, std::move(names));
  }
}

Output format_of_command(const DeclaredCommand& owner) {
  if (!owner.json && owner.output != "json") return Output::kText;
  return owner.has_json ? Output::kJson : Output::kLines;
}

CLI::App& innermost(CLI::App& app) {
  const auto chosen = app.get_subcommands();
  return chosen.empty() ? app : innermost(*chosen.back());
}

}  // namespace

Option Option::required() const { return {*owner_, *option_->required()}; }
Option Option::shows_default() const { return {*owner_, *option_->capture_default_str()}; }
Option Option::named(const std::string& value_name) const { return {*owner_, *option_->type_name(value_name)}; }
Option Option::environment(const std::string& variable) const { return {*owner_, *option_->envname(variable)}; }
Option Option::under(const std::string& heading) const { return {*owner_, *option_->group(heading)}; }
Option Option::one_at_a_time() const { return {*owner_, *option_->allow_extra_args(false)}; }
Option Option::comma_separated() const { return {*owner_, *option_->delimiter(',')}; }

template <class T>
Option Option::range(T min, T max) const {
  return {*owner_, *option_->check(CLI::Range(min, max))};
}
template Option Option::range(int, int) const;
template Option Option::range(unsigned, unsigned) const;
template Option Option::range(double, double) const;

Option Option::needs(const std::string& other) const {
  owner_->needs.emplace_back(option_, other);
  return *this;
}

Option Option::excludes(const std::string& other) const {
  return {*owner_, *option_->excludes(owner_->app->get_option(other))};
}

Option Option::value_is_optional(bool& is_given) const {
  owner_->after_parsing.emplace_back([option = option_, &is_given] { is_given = option->count() > 0; });
  return {*owner_, *option_->expected(0, 1)};
}

Option Options::add(const std::string& names, bool& flag, std::string_view help) {
  return {owner_, *owner_.app->add_flag(names, flag, owner_.wording(help))};
}

Option Options::add(const std::string& names, std::string& text, const arg::Type& type, std::string_view help) {
  return with_type(owner_, *owner_.app->add_option(names, text, owner_.wording(help)), type);
}

Option Options::add(const std::string& names, std::vector<std::string>& list, const arg::Type& type,
                    std::string_view help) {
  return with_type(owner_, *owner_.app->add_option(names, list, owner_.wording(help)), type);
}

Option Options::add(const std::string& names, std::uint16_t& port, std::string_view help) {
  return {owner_, *owner_.app->add_option(names, port, owner_.wording(help))->type_name("PORT")};
}

Option Options::add(const std::string& names, std::chrono::seconds& period, std::string_view help) {
  return add_period<unsigned>(owner_, names, period, help);
}

Option Options::add(const std::string& names, std::chrono::duration<double>& period, std::string_view help) {
  return add_period<double>(owner_, names, period, help);
}

template <class Number>
Option Options::add(const std::string& names, Number& number, std::string_view help) {
  return {owner_, *owner_.app->add_option(names, number, owner_.wording(help))->type_name("N")};
}
template Option Options::add(const std::string&, int&, std::string_view);
template Option Options::add(const std::string&, double&, std::string_view);
template Option Options::add(const std::string&, std::uint32_t&, std::string_view);
template Option Options::add(const std::string&, std::uint64_t&, std::string_view);
template Option Options::add(const std::string&, std::optional<std::uint16_t>&, std::string_view);
template Option Options::add(const std::string&, std::optional<std::uint64_t>&, std::string_view);

Option Options::host(std::string& address, std::string_view help) {
  return add("--host", address, arg::kServer,
             fmt::format("{}. Defaults to KRAKEN_HOST, then the configuration in /etc/kraken, then the host of `kraken "
                         "login`, then loopback",
                         help));
}

void Options::output() {
  add("-o,--output", owner_.output, arg::choice("FORMAT", "table,json"), "Set the output format");
  owner_.has_json = true;
}

void Options::refuse_if(std::function<bool()> is_wrong, std::string why) {
  owner_.after_parsing.emplace_back([condition = std::move(is_wrong), message = std::move(why)] {
    if (condition()) throw CLI::ValidationError(message);
  });
}

void Options::help_by_action(const std::string& argument, std::span<const ActionHelp> actions) {
  owner_.app->formatter_fn([argument, actions](const CLI::App* app, const std::string& name, CLI::AppFormatMode mode) {
    const auto& given = app->get_option(argument)->results();
    for (const ActionHelp& action : actions)
      if (!given.empty() && given.front() == action.action) return action_help(*app, action);
    return CLI::Formatter().make_help(app, name, mode);
  });
}

std::string version_line() { return fmt::format("kraken {} (commit {})", build_version(), build_commit()); }

CommandLine::CommandLine(Wording wording)
    : root_(std::make_unique<CLI::App>(wording("Run and manage a highly available peer-to-peer container registry"),
                                       "kraken")) {
  root_->formatter(std::make_shared<HelpFormatter>());
  root_->footer(wording(kFooter));
  root_->require_subcommand(1);
  root_->set_version_flag("--version", version_line());
  root_->set_help_all_flag("--help-all", "Print help for all subcommands");
  for (const HelpSection& section : help_sections())
    for (const auto list : section.lists) {
      Commands listed = list();
      for (Command& declaration : listed.all) add(std::move(declaration), section.heading, wording);
    }
}

CommandLine::~CommandLine() = default;

void CommandLine::add(Command declaration, std::string_view heading, Wording wording) {
  std::string_view name = declaration.path;
  CLI::App* above = root_.get();
  for (std::size_t space = name.find(' '); space != std::string_view::npos; space = name.find(' ')) {
    above = above->get_subcommand(std::string(name.substr(0, space)));
    name.remove_prefix(space + 1);
  }
  CLI::App* const app = above->add_subcommand(std::string(name), wording(declaration.help));
  app->group(above == root_.get() ? std::string(heading) : "Subcommands");
  if (!declaration.footer.empty()) app->footer(wording(declaration.footer));
  if (declaration.needs_subcommand) app->require_subcommand(1);
  add_aliases(*app, declaration.alias);

  commands_.push_back(std::make_unique<DeclaredCommand>(DeclaredCommand{std::move(declaration), app, wording}));
  DeclaredCommand& added = *commands_.back();
  Options options(added);
  if (added.declaration.takes_cluster) {
    options.host(added.host);
    options.output();
  }
  added.declaration.runnable->declare(options);
  KR_ASSERT(added.images.empty() || added.server != nullptr);
  for (const auto& [option, other] : added.needs) option->needs(app->get_option(other));
  add_shared_options(added);
}

DeclaredCommand* CommandLine::find(const CLI::App* app) const {
  for (const auto& one : commands_)
    if (one->app == app) return one.get();
  return nullptr;
}

std::optional<ExitCode> CommandLine::parse(std::vector<std::string> words) {
  const std::string first = words.empty() ? "" : words.front();
  std::ranges::reverse(words);  // CLI11 takes them from the back.
  try {
    root_->parse(std::move(words));
    chosen_ = find(&innermost(*root_));
    const DeclaredCommand* const above = find(chosen_->app->get_parent());
    if (above != nullptr && above->declaration.needs_subcommand) pass_options_down(*above->app, *chosen_->app);
    for (const auto& step : chosen_->after_parsing) step();
    return std::nullopt;
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() == 0) {  // The user wants the help or the version.
      std::ostringstream text;
      root_->exit(error, text);
      fmt::print("{}", text.str());
      return kExitOk;
    }
    const DeclaredCommand* const named = find(&innermost(*root_));
    if (named != nullptr && named->declaration.needs_subcommand) fmt::print(stderr, "{}\n", named->app->help("kraken"));
    fmt::print(stderr, "kraken: {}\n", explain_usage(*root_, error, first));
    return kExitUsage;
  }
}

ExitCode CommandLine::run() {
  // A daemon repeats what has failed, and must notice when an address changes.
  const std::string_view path = chosen_->declaration.path;
  if (path != "node" && path != "agent" && path != "serve") net::resolver().be_patient();
  use_stored_names(*chosen_);
  // A session starts threads, which a daemon must not have before it has blocked its signals.
  std::optional<AdminSession> cluster;
  if (chosen_->declaration.takes_cluster) cluster.emplace(chosen_->host).timeout = std::chrono::minutes(2);
  Printer out(format_of_command(*chosen_));
  ExitCode code = out.conclude(chosen_->declaration.runnable->run({out, cluster ? &*cluster : nullptr, *this}));
  if (cluster && cluster->has_invalid_host) code = kExitUsage;
  if (code == kExitNotFound && chosen_->if_exists) code = kExitOk;
  out.finish(code);
  return code;
}

std::optional<std::string> CommandLine::help_of(const std::vector<std::string>& words) const {
  const CLI::App* app = root_.get();
  std::string parents;
  for (const std::string& word : words) {
    const auto below = app->get_subcommands([&](const CLI::App* one) { return one->check_name(word); });
    if (below.empty()) continue;
    parents += (parents.empty() ? "" : " ") + app->get_name();
    app = below.front();
  }
  // App::help would describe the subcommand that is running.
  if (words.empty()) return app->get_formatter()->make_help(app, app->get_name(), CLI::AppFormatMode::Normal);
  return app == root_.get() ? std::nullopt : std::optional(app->help(parents));
}

}  // namespace kraken::tools
