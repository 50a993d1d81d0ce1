// kraken apply, kraken export: the policy as documents.

#include <algorithm>
#include <iostream>
#include <iterator>

#include "config/policy.h"
#include "config/text.h"
#include "src/base/file.h"
#include "src/base/printable.h"
#include "src/base/secret.h"
#include "tools/command.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

constexpr std::size_t kDocumentBytesMax = 4 << 20;

struct ApplyArguments {
  std::vector<std::string> files;
  policy::ApplyRequest request;

  void declare(Options& options) {
    options.add("files", files, arg::kFile, "YAML files with one or more documents; `-` is standard input");
    options.add("--dry-run", request.dry_run, "Only print the difference, and exit with 10 if there is one");
    options.add("--take-over", request.take_over, "Move entries that have another source into these documents");
    options.add("--remove", request.remove, arg::text("NAME"), "Remove all entries of this document; may be repeated")
        .one_at_a_time();
    options.refuse_if([this] { return files.empty() && request.remove.empty(); },
                      "apply: name a file, or pass --remove");
  }
};

Result<std::string> read_document(const std::string& file) {
  if (std::error_code ec; std::filesystem::is_directory(file, ec))
    return fail(Code::kInvalidArgument, "{0} is a directory; name its files, as in {0}/*.yaml", file);
  if (file != "-") return file::read_all(file, kDocumentBytesMax);
  std::string text(kDocumentBytesMax + 1, '\0');
  text.resize(static_cast<std::size_t>(std::cin.read(text.data(), std::ssize(text)).gcount()));
  if (text.size() > kDocumentBytesMax)
    return fail(Code::kTooLarge, "standard input has over {} bytes", kDocumentBytesMax);
  return text;
}

/// A key without a value stands for nothing, but would be written as an empty text.
void drop_empty_keys(config::Tree& tree) {
  std::erase_if(tree.map, [](const auto& key) { return key.second.kind == config::Tree::Kind::kNull; });
  for (auto& [key, value] : tree.map) drop_empty_keys(value);
  std::ranges::for_each(tree.list, drop_empty_keys);
}

/// The values that the documents have taken from the environment and from files, by what stands within `${}`.
using Variables = std::map<std::string, std::string>;

/// Any value may be a secret in the wrong place. An error may quote just its start.
Error without_values(Error error, const Variables& variables) {
  constexpr std::size_t kValueMin = 4, kStartBytes = 8;
  std::string& text = error.detail;
  for (const auto& [name, value] : variables) {
    if (value.size() < kValueMin) continue;
    const std::string start = value.substr(0, kStartBytes), reference = "${" + name + "}";
    for (std::size_t at = text.find(start); at != std::string::npos; at = text.find(start, at + reference.size())) {
      const auto quoted = std::ranges::mismatch(value, std::string_view(text).substr(at)).in1 - value.begin();
      text.replace(at, static_cast<std::size_t>(quoted), reference);
    }
  }
  return error;
}

/// Checks the documents, so that errors name the user's lines, and returns them with their variables and files filled
/// in.
Result<policy::Names> read_documents(const std::string& file, Variables& variables) {
  KR_TRY(const std::string text, read_document(file));
  const std::string name = file == "-" ? "standard input" : file;
  std::optional<Error> unread;
  const auto look_up = [&](const std::string& variable) -> std::optional<std::string> {
    constexpr std::string_view kFile = "file:";
    if (!variable.starts_with(kFile)) {
      const char* const value = std::getenv(variable.c_str());  // NOLINT(concurrency-mt-unsafe): nothing sets any
      return value == nullptr ? std::nullopt : std::optional(variables[variable] = value);
    }
    const auto secret = read_secret(std::filesystem::path(file).parent_path() / variable.substr(kFile.size()));
    if (!secret && !unread) unread = secret.error().within(name);
    return secret ? std::optional(variables[variable] = *secret) : std::nullopt;
  };
  auto trees = config::parse_documents(text, name, look_up);
  if (unread) return std::unexpected(*unread);
  KR_CHECK(trees);
  if (trees->empty())
    return fail(Code::kInvalidArgument, "{} has no document; to remove one, pass --remove NAME", name);
  policy::Names documents;
  for (config::Tree& tree : *trees) {
    KR_CHECK(config::read_document(tree));
    drop_empty_keys(tree);
    if (!config::is_utf8(documents.emplace_back(config::to_yaml(tree))))
      return fail(Code::kInvalidArgument, "{}: a secret of the document is not valid UTF-8", tree.where());
  }
  return documents;
}

std::string line_of(const policy::Change& change) {
  const char* const sign = change.action == "add" ? "+" : change.action == "remove" ? "-" : "~";
  std::string value = change.action == "remove" ? change.before : change.after;
  if (change.action == "change" && change.before != change.after && !change.before.empty())
    value = change.before + " -> " + value;
  std::string line = fmt::format("{} {} {}{}{}", sign, change.kind, change.name, value.empty() ? "" : ": ", value);
  if (change.new_secret) line += " (new secret)";
  if (!change.taken_from.empty()) line += " (taken over from " + change.taken_from + ")";
  return printable(line) + "\n";
}

std::string difference_of(const policy::ApplyResult& result, bool names_documents) {
  std::map<std::string, std::string> by_document;
  for (const policy::Change& change : result.changes) by_document[change.document] += line_of(change);
  std::string text;
  for (const auto& [name, lines] : by_document) text += (names_documents ? "Document " + name + ":\n" : "") + lines;
  return text;
}

std::string summary_of(const policy::ApplyResult& result, bool is_dry_run) {
  const std::string changes = plural(result.changes.size(), "change");
  if (result.changes.empty()) return "No changes.\n";
  if (is_dry_run) return "Would apply " + changes + ".\n";
  const char* const them = result.changes.size() == 1 ? "it" : "them";
  if (!result.behind.empty()) return "Applied " + changes + ".\n";
  if (result.nodes == 1) return fmt::format("Applied {}. The node has {}.\n", changes, them);
  return fmt::format("Applied {}. All {} nodes have {}.\n", changes, result.nodes, them);
}

Outcome apply_documents(ApplyArguments arguments, const AdminSession& cluster) {
  policy::ApplyRequest& request = arguments.request;
  Variables variables;
  for (const std::string& file : arguments.files) {
    auto documents = read_documents(file, variables);
    if (!documents) return bad_configuration(without_values(documents.error(), variables));
    std::ranges::move(*documents, std::back_inserter(request.documents));
  }
  // Without a CA the first request is plain HTTP, which a node with TLS must refuse before it gets a secret.
  KR_CHECK(cluster.connect(api::kTeams.apply_policy.ports));
  KR_CHECK(cluster.call(api::kCatalog.stored_name({"kraken"})));
  const auto result = cluster.call(api::kTeams.apply_policy({}, request));
  if (!result) {
    const Error error = without_values(result.error(), variables);
    if (error.code == Code::kInvalidArgument) return bad_configuration(error);
    return std::unexpected(error);
  }

  const bool names_documents = request.documents.size() + request.remove.size() > 1;
  Outcome outcome(cluster.document("apply", *result,
                                   difference_of(*result, names_documents) + summary_of(*result, request.dry_run)));
  for (const std::string& warning : result->warnings) outcome.notes.push_back("kraken: warning: " + printable(warning));
  for (const std::string& name : result->unknown)
    outcome.notes.push_back("kraken: there is no document " + name + "; see `kraken export --list`");
  if (!result->unknown.empty()) outcome.code = kExitNotFound;
  if (request.dry_run && !result->changes.empty()) outcome.code = kExitDrift;
  return std::move(outcome).except_on(result->behind, kNotAppliedOn);
}

struct ExportArguments {
  policy::ExportQuery query;
  bool lists = false;

  void declare(Options& options) {
    options.add("name", query.name, arg::text("NAME"), "Only this document");
    options.add("--commands", query.commands, "Instead, print what commands have set, as a document of that name")
        .needs("name");
    options.add("--list", lists, "List each entry with its source, also those of commands and node.yaml");
  }
};

Outcome export_documents(const ExportArguments& arguments, const AdminSession& cluster) {
  KR_TRY(const policy::Export all, cluster.call(api::kTeams.export_policy(arguments.query)));
  if (arguments.lists) {
    Rows rows{{"KIND", "NAME", "SOURCE", "VALUE"}};
    for (const policy::ListedEntry& entry : all.entries)
      rows.push_back(
          {entry.kind, printable(entry.name), entry.source,
           printable(entry.value + (entry.problem.empty() ? "" : " (not in force: " + entry.problem + ")"))});
    return cluster.document("export", all, format_table(rows));
  }
  std::string text;
  for (const policy::ExportedDocument& document : all.documents) text += (text.empty() ? "" : "---\n") + document.text;
  Outcome outcome(cluster.document("export", all, text));
  if (all.documents.empty() && all.withheld.empty())
    outcome.notes.emplace_back("kraken: you have no documents; `kraken export --list` shows the other entries");
  return std::move(outcome).except_on(all.withheld, "left out, because you cannot see all of its entries: document ");
}

}  // namespace

Commands policy_commands() {
  return {
      command<apply_documents, ApplyArguments>(
          "apply", "Make the cluster's users, rules, quotas and other policy match some documents",
          "Examples:\n  kraken apply team-a.yaml\n  kraken apply --dry-run teams/*.yaml\n"
          "  kraken apply --remove team-a\n\n"
          "All documents apply together, or none does. `${NAME}` in one is an environment variable, and "
          "`${file:PATH}` the line in a file. See docs/guides/policy.md."),
      command<export_documents, ExportArguments>(
          "export", "Print the applied documents, without their secrets",
          "Examples:\n  kraken export team-a\n  kraken export --list\n  kraken export --commands site > site.yaml")};
}

}  // namespace kraken::tools
