#include <CLI/CLI.hpp>
#include <algorithm>

#include "tools/asked.h"
#include "tools/inspect/check.h"
#include "tools/inspect/rows.h"

namespace kraken::tools {
namespace inspect {
namespace {

struct InspectOptions {
  SourceOptions source;
  RowOptions rows;
  std::string family_argument, key;
  std::string checkpoint_directory;
  CheckOptions check;
  std::uint64_t first_index = 0;
};

/// Looks for the node only if a request is made.
struct RunningNode {
  std::string host;
  std::optional<Caller> caller = {};
  std::optional<Target> target = {};

  Result<std::string> operator()(http::ClientRequest request) {
    if (!target) {
      KR_TRY(target, find_asked(caller.emplace(), host, Asked::kOwnNode));
    }
    request.host = target->host;
    request.port = target->port;
    KR_TRY(Reply reply, caller->call(std::move(request)));
    if (reply.status != 200) return std::unexpected(error_of(reply, target->host));
    return std::move(reply.body);
  }
};

std::string cell(const Json& value) {
  return value.is_string() ? value.get<std::string>() : value.is_null() ? "-" : value.dump();
}

void print_families(const Json& response) {
  std::vector<std::vector<std::string>> rows{{"FAMILY", "ROWS", "BYTES"}};
  for (const Json& family : response["families"])
    rows.push_back({cell(family["family"]), cell(family["rows"]), human_bytes(family["bytes"])});
  fmt::print("{}", format_table(rows));
}

void print_tables(const Json& response) {
  std::vector<std::vector<std::string>> rows{{"FILE", "FAMILY", "LEVEL", "BYTES", "ENTRIES", "DELETIONS", "DAMAGE"}};
  for (const Json& table : response["tables"])
    rows.push_back({cell(table["file"]), cell(table["family"]), cell(table["level"]), human_bytes(table["size_bytes"]),
                    cell(table["entries"]), cell(table["deletions"]), cell(table["damage"])});
  fmt::print("{}", format_table(rows));
}

void print_log(const Json& response) {
  std::vector<std::vector<std::string>> rows{{"INDEX", "TERM", "KIND", "BYTES", "COMMAND"}};
  for (const Json& entry : response["entries"])
    rows.push_back(
        {cell(entry["index"]), cell(entry["term"]), cell(entry["kind"]), cell(entry["bytes"]), cell(entry["text"])});
  fmt::print("{}", format_table(rows));
}

void print_vote(const Json& response) {
  for (const auto& [name, value] : response.get<std::map<std::string, Json>>())
    fmt::print("{:<10} {}\n", name, cell(value));
}

void print_checkpoint(const Json& response) { fmt::print("Wrote a checkpoint to {}\n", cell(response["directory"])); }

void print_check(const Json& result) {
  for (const Json& problem : result["problems"])
    fmt::print("{} {}: {}\n", cell(problem["code"]), cell(problem["subject"]), cell(problem["text"]));
  fmt::print("Checked {} tags, {} manifests, {} blob records and {} files. Problems: {}{}\n", cell(result["tags"]),
             cell(result["manifests"]), cell(result["blobs"]), result["files"].is_null() ? "no" : cell(result["files"]),
             result["truncated"] == true ? "more than " : "", result["problems"].size());
  if (result["files"].is_null()) fmt::print("To check the files, pass blobs.path as --blobs.\n");
  if (result.contains("hashed_files")) fmt::print("Hashed {} files.\n", cell(result["hashed_files"]));
  if (result.value("remote_files", 0UL) != 0)
    fmt::print("Skipped {} possible orphans in shards that this node does not store.\n", cell(result["remote_files"]));
  if (result["remote_references"] != 0)
    fmt::print("Skipped {} references into shards that this node does not store.\n", cell(result["remote_references"]));
}

int show(const Result<Json>& response, Output output, void (*print)(const Json&)) {
  if (!response) return report(response.error(), "inspect");
  if (output == Output::kJson) {
    fmt::print("{}\n", response->dump(2, ' ', false, Json::error_handler_t::replace));
  } else {
    print(*response);
  }
  return kExitOk;
}

int show_tables(Source& source, Output output) {
  const auto response = source.tables();
  if (const int code = show(response, output, print_tables); code != kExitOk) return code;
  for (const Json& table : (*response)["tables"])
    if (!table["damage"].is_null()) return kExitDamaged;
  if (source.is_running()) return kExitOk;
  const auto opened = source.store();
  return opened ? kExitOk : report(opened.error(), "inspect");
}

int show_check(Source& source, const CheckOptions& options, Output output) {
  const auto result = check(source, options);
  if (const int code = show(result, output, print_check); code != kExitOk) return code;
  return (*result)["problems"].empty() ? kExitOk : kExitDamaged;
}

void add_format_options(CLI::App& command, RowOptions& rows) {
  command.add_option("--column_family", rows.family, "Select the column family, in place of the argument");
  command.add_flag_callback(
      "--hex", [&rows] { rows.key_hex = rows.value_hex = true; }, "Print keys and values in hexadecimal");
  command.add_flag("--key_hex", rows.key_hex, "Print keys in hexadecimal");
  command.add_flag("--value_hex", rows.value_hex, "Print values in hexadecimal");
}

CLI::Option* add_shard_option(CLI::App& command, RowOptions& rows) {
  return command.add_option("--shard", rows.shard, "Select a shard; 0 is the system group");
}

void add_range_options(CLI::App& command, InspectOptions& options) {
  command.add_option("--prefix", options.rows.prefix, "Show only keys with this prefix, not counting family and shard");
  command.add_option("--from", options.rows.from, "Start at this key, decoded or as 0xHEX")->type_name("KEY");
  command.add_option("--to", options.rows.to, "Stop before this key")->type_name("KEY");
  command.add_option("--limit,--max_keys", options.rows.limit, "Limit the number of rows");
  add_shard_option(command, options.rows);
  command.add_flag("--no_value", options.rows.no_value, "Print only keys");
  command.add_flag("--ignore-damage", options.source.ignore_damage,
                   "Read what is intact and report what is missing; needs --data");
}

/// Checks what CLI11 cannot, because options may precede the subcommand and --column_family replaces an argument.
void complete_options(InspectOptions& options, std::string_view command) {
  if (!options.source.data.empty() && !options.source.host.empty()) throw CLI::ExcludesError("--data", "--host");
  if (options.source.data.empty() && options.source.ignore_damage)
    throw CLI::RequiresError("--ignore-damage", "--data");
  if (options.source.data.empty() && !options.source.blobs.empty()) throw CLI::RequiresError("--blobs", "--data");
  if (options.rows.family.empty()) {
    options.rows.family = options.family_argument;
  } else if (command == "get" && options.key.empty()) {
    options.key = options.family_argument;
  } else if (!options.family_argument.empty()) {
    throw CLI::ExcludesError("--column_family", "family");
  }
  if (options.rows.family.empty() && (command == "scan" || command == "get")) throw CLI::RequiredError("family");
  if (options.key.empty() && command == "get") throw CLI::RequiredError("key");
}

void add_subcommands(CLI::App& parent, Invocation& invocation) {
  const auto options = std::make_shared<InspectOptions>();
  const auto add_data_option = [&](CLI::App& command) {
    command.add_option("--data,--db", options->source.data, "Read a stopped node's metadata directory");
  };
  // ldb users put these before the subcommand.
  add_data_option(parent);
  add_format_options(parent, options->rows);

  const auto add = [&](const char* name, const char* help, const std::function<int(Source&, Output)>& run) {
    CLI::App* command = add_command(parent, name, help);
    add_data_option(*command);
    add_host_option(*command, options->source.host, "Query this running node (HOST[:ADMIN_PORT])");
    add_output_option(*command, invocation);
    command->callback([&invocation, options, name, run] {
      complete_options(*options, name);
      invocation.run = [&invocation, options, run] {
        RunningNode node{options->source.host};
        Source source(options->source, std::ref(node));
        return run(source, invocation.output);
      };
    });
    return command;
  };

  add("families", "List column families and their row counts", [](Source& source, Output output) {
    return show(source.get("/inspect"), output, print_families);
  })->alias("list_column_families");

  CLI::App* scanning = add("scan", "List the rows of a column family, 100 by default",
                           [options](Source& source, Output output) { return scan(source, options->rows, output); });
  CLI::App* getting = add("get", "Show one row of a column family", [options](Source& source, Output output) {
    return get(source, options->rows, options->key, output);
  });
  CLI::App* dumping = add("dump", "Print all rows of one or all column families, one per line",
                          [options](Source& source, Output output) { return dump(source, options->rows, output); });
  for (CLI::App* command : {scanning, getting, dumping}) {
    command->add_option("family", options->family_argument,
                        "Column family: tag, manifest, blob, metainfo, ref, task, peer, session or raft");
    add_format_options(*command, options->rows);
    if (command != getting) add_range_options(*command, *options);
  }
  scanning->add_option("--after", options->rows.after, "Continue after this hexadecimal key")->type_name("KEY");
  getting->add_option("key", options->key, "Key, such as library/app:v1, sha256:HEX or 0xHEX");
  dumping->add_flag("--count_only", options->rows.count_only, "Print only the number of rows");

  add("tables", "List table files with their statistics", show_tables)->alias("list_live_files_metadata");
  CLI::App* checks =
      add("check", "Verify the references between tags, manifests, blob records and files",
          [options](Source& source, Output output) { return show_check(source, options->check, output); });
  checks->add_flag("--hash", options->check.hashes, "Also hash every blob file");
  checks->add_flag("--orphans", options->check.finds_orphans, "Also report files that no record lists");
  checks->add_option("--blobs", options->source.blobs,
                     "With --data: the blobs.path directory, unless it is `blobs` beside the metadata");
  add("checkpoint", "Write a consistent copy of the metadata, for inspection",
      [options](Source& source, Output output) {
        return show(source.checkpoint(options->checkpoint_directory), output, print_checkpoint);
      })
      ->add_option("--checkpoint_dir", options->checkpoint_directory,
                   "New directory; a running node creates it beside its metadata.path")
      ->required();

  CLI::App* entries = add("log", "Show a shard's Raft log entries", [options](Source& source, Output output) {
    const Parameters parameters{{"shard", std::to_string(*options->rows.shard)},
                                {"from", std::to_string(options->first_index)},
                                {"limit", std::to_string(options->rows.limit.value_or(100))}};
    return show(source.get("/inspect/log", parameters), output, print_log);
  });
  entries->add_option("--from", options->first_index, "Start at this index; 0 is the oldest entry")
      ->capture_default_str();
  entries->add_option("--limit", options->rows.limit, "Limit the number of entries")->default_str("100");
  CLI::App* vote =
      add("vote", "Show a shard's persisted term, vote and commit index", [options](Source& source, Output output) {
        return show(source.get("/inspect/vote", {{"shard", std::to_string(*options->rows.shard)}}), output, print_vote);
      });
  for (CLI::App* command : {entries, vote}) add_shard_option(*command, options->rows)->required();
}

}  // namespace
}  // namespace inspect

void add_inspect(CLI::App& app, Invocation& invocation) {
  CLI::App* command = add_command(app, "inspect", "Inspect a node's metadata and Raft state", kMonitorGroup);
  command->require_subcommand(1);
  command->footer(
      "Examples:\n"
      "  kraken inspect families --data /var/lib/kraken/metadata      # stopped node, read-only\n"
      "  kraken inspect scan tag --prefix library/ --host 127.0.0.1   # running node\n"
      "  kraken inspect get tag library/app:v1\n"
      "  kraken inspect --db=/var/lib/kraken/metadata --column_family=tag dump --hex\n"
      "  kraken inspect check\n"
      "  kraken inspect log --shard 7 --limit 20\n"
      "  kraken inspect vote --shard 0");
  inspect::add_subcommands(*command, invocation);
}

}  // namespace kraken::tools
