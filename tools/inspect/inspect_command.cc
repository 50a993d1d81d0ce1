// kraken inspect: the metadata and the Raft state of a running or a stopped node.

#include <algorithm>

#include "src/api/admin.h"
#include "tools/asked.h"
#include "tools/command.h"
#include "tools/image_names.h"
#include "tools/inspect/check.h"
#include "tools/inspect/rows.h"

namespace kraken::tools {
namespace inspect {
namespace {

/// Looks for the node only if a request is made.
struct RunningNode {
  std::string host;
  std::optional<Caller> caller = {};
  std::optional<Target> target = {};

  Result<std::string> operator()(http::ClientRequest request) {
    if (!target) {
      KR_TRY(target, find_asked(caller.emplace(), host, ServerKind::kOwnNode));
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

std::string families_text(const Json& response) {
  Rows rows{{"FAMILY", "ROWS", "BYTES"}};
  for (const Json& family : response["families"])
    rows.push_back({cell(family["family"]), cell(family["rows"]), human_bytes(family["bytes"])});
  return format_table(rows);
}

std::string tables_text(const Json& response) {
  Rows rows{{"FILE", "FAMILY", "LEVEL", "BYTES", "ENTRIES", "DELETIONS", "DAMAGE"}};
  for (const Json& table : response["tables"])
    rows.push_back({cell(table["file"]), cell(table["family"]), cell(table["level"]), human_bytes(table["size_bytes"]),
                    cell(table["entries"]), cell(table["deletions"]), cell(table["damage"])});
  return format_table(rows);
}

std::string log_text(const Json& response) {
  Rows rows{{"INDEX", "TERM", "KIND", "BYTES", "COMMAND"}};
  for (const Json& entry : response["entries"])
    rows.push_back({cell(entry["index"]), cell(entry["term"]), cell(entry["kind"]), cell(entry["bytes"]),
                    quote_node(cell(entry["text"]))});
  return format_table(rows);
}

std::string vote_text(const Json& response) {
  std::string text;
  for (const auto& [name, value] : response.get<std::map<std::string, Json>>())
    append_to(text, "{:<10} {}\n", name, cell(value));
  return text;
}

std::string checkpoint_text(const Json& response) {
  return fmt::format("Wrote a checkpoint to {}\n", cell(response["directory"]));
}

std::string check_text(const Json& result) {
  std::string text;
  for (const Json& problem : result["problems"])
    append_to(text, "{} {}: {}\n", cell(problem["code"]), cell(problem["subject"]), cell(problem["text"]));
  append_to(text, "Checked {} tags, {} manifests, {} blob records and {} files. Problems: {}{}\n", cell(result["tags"]),
            cell(result["manifests"]), cell(result["blobs"]), result["files"].is_null() ? "no" : cell(result["files"]),
            result["truncated"] == true ? "more than " : "", result["problems"].size());
  if (result["files"].is_null()) append_to(text, "To check the files, pass blobs.path as --blobs.\n");
  if (result.contains("hashed_files")) append_to(text, "Hashed {} files.\n", cell(result["hashed_files"]));
  if (result.value("remote_files", 0UL) != 0)
    append_to(text, "Skipped {} possible orphans in shards that this node does not store.\n",
              cell(result["remote_files"]));
  if (result["remote_references"] != 0)
    append_to(text, "Skipped {} references into shards that this node does not store.\n",
              cell(result["remote_references"]));
  return text;
}

Source open_source(const SourceOptions& options) {
  const auto node = std::make_shared<RunningNode>();
  node->host = options.host;
  return Source(options, [node](http::ClientRequest request) { return (*node)(std::move(request)); });
}

Outcome outcome_of_response(const Result<Json>& response, std::string (*text)(const Json&)) {
  if (!response) return failure(response.error(), "inspect");
  return Value{text(*response), response->dump(2, ' ', false, Json::error_handler_t::replace)};
}

struct SourceArguments {
  SourceOptions source;
  RowOptions rows;
  bool hex = false;

  void declare(Options& options) {
    declare_data(options);
    options.host(source.host, "Query this running node (HOST[:ADMIN_PORT])");
    options.output();
    // Option::excludes would not see a --data that precedes the subcommand.
    options.refuse_if([this] { return !source.data.empty() && !source.host.empty(); }, "--data excludes --host");
    options.refuse_if([this] { return source.data.empty() && source.ignore_damage; },
                      "--ignore-damage requires --data");
    options.refuse_if([this] { return source.data.empty() && !source.blobs.empty(); }, "--blobs requires --data");
  }
  void declare_data(Options& options) {
    options.add("--data,--db", source.data, arg::kDirectory, "Read a stopped node's metadata directory");
  }
  void declare_format(Options& options) {
    options.add("--column_family", rows.family, arg::text("NAME"),
                "Select the column family, in place of the argument");
    options.add("--hex", hex, "Print keys and values in hexadecimal");
    options.add("--key_hex", rows.key_hex, "Print keys in hexadecimal");
    options.add("--value_hex", rows.value_hex, "Print values in hexadecimal");
  }
  Option declare_shard(Options& options) {
    return options.add("--shard", rows.shard, "Select a shard; 0 is the system group");
  }
};

/// Users of ldb put these before the subcommand.
struct LeadingArguments : SourceArguments {
  void declare(Options& options) {
    declare_data(options);
    declare_format(options);
  }
};

/// --column_family stands in place of the argument `family`.
struct FamilyArguments : SourceArguments {
  std::string family;

  void declare(Options& options) {
    SourceArguments::declare(options);
    options.add("family", family, arg::kText,
                "Column family: tag, manifest, blob, metainfo, ref, task, peer, session or raft");
    declare_format(options);
  }
  void declare_range(Options& options) {
    options.add("--prefix", rows.prefix, arg::text("PREFIX"),
                "Show only keys with this prefix, not counting family and shard");
    options.add("--from", rows.from, arg::text("KEY"), "Start at this key, decoded or as 0xHEX");
    options.add("--to", rows.to, arg::text("KEY"), "Stop before this key");
    options.add("--limit,--max_keys", rows.limit, "Limit the number of rows");
    declare_shard(options);
    options.add("--no_value", rows.no_value, "Print only keys");
    options.add("--ignore-damage", source.ignore_damage,
                "Read what is intact and report what is missing; needs --data");
    options.refuse_if([this] { return has_both_families(); }, "--column_family excludes family");
  }
  void require_family(Options& options) {
    options.refuse_if([this] { return family.empty() && rows.family.empty(); }, "family is required");
  }
  bool has_both_families() const { return !family.empty() && !rows.family.empty(); }

  RowOptions selected_rows() const {
    RowOptions selected = rows;
    if (selected.family.empty()) selected.family = family;
    if (hex) selected.key_hex = selected.value_hex = true;
    return selected;
  }
};

Outcome list_families(const SourceArguments& arguments) {
  return outcome_of_response(open_source(arguments.source).get(api::kInspect.rows), families_text);
}

struct ScanArguments : FamilyArguments {
  void declare(Options& options) {
    FamilyArguments::declare(options);
    declare_range(options);
    options.add("--after", rows.after, arg::text("KEY"), "Continue after this hexadecimal key");
    require_family(options);
  }
};

Outcome scan_rows(const ScanArguments& arguments, Printer& out) {
  Source source = open_source(arguments.source);
  return scan(source, arguments.selected_rows(), out);
}

struct GetRowArguments : FamilyArguments {
  std::string key;

  void declare(Options& options) {
    FamilyArguments::declare(options);
    options.add("key", key, arg::kText, "Key, such as library/app:v1, sha256:HEX or 0xHEX");
    options.refuse_if([this] { return has_both_families() && !key.empty(); }, "--column_family excludes family");
    require_family(options);
    options.refuse_if([this] { return wanted_key().empty(); }, "key is required");
  }
  /// After --column_family, the key is the first argument.
  const std::string& wanted_key() const { return has_both_families() ? family : key; }
};

Outcome get_row(const GetRowArguments& arguments, Printer& out) {
  Source source = open_source(arguments.source);
  return get(source, arguments.selected_rows(), arguments.wanted_key(), out);
}

struct DumpArguments : FamilyArguments {
  void declare(Options& options) {
    FamilyArguments::declare(options);
    declare_range(options);
    options.add("--count_only", rows.count_only, "Print only the number of rows");
  }
};

Outcome dump_rows(const DumpArguments& arguments, Printer& out) {
  Source source = open_source(arguments.source);
  return dump(source, arguments.selected_rows(), out);
}

Outcome list_tables(const SourceArguments& arguments) {
  Source source = open_source(arguments.source);
  const auto response = source.tables();
  Outcome listed = outcome_of_response(response, tables_text);
  if (!response) return listed;
  for (const Json& table : (*response)["tables"])
    if (!table["damage"].is_null()) return {listed.value, kExitDamaged};
  if (source.is_running()) return listed;
  if (const auto opened = source.store(); !opened) return failure(opened.error(), "inspect").after(listed.value);
  return listed;
}

struct CheckReferencesArguments : SourceArguments {
  CheckOptions tests;

  void declare(Options& options) {
    SourceArguments::declare(options);
    options.add("--hash", tests.hashes, "Also hash every blob file");
    options.add("--orphans", tests.finds_orphans, "Also report files that no record lists");
    options.add("--blobs", source.blobs, arg::kDirectory,
                "With --data: the blobs.path directory, unless it is `blobs` beside the metadata");
  }
};

Outcome check_references(const CheckReferencesArguments& arguments) {
  Source source = open_source(arguments.source);
  const auto result = check(source, arguments.tests);
  Outcome checked = outcome_of_response(result, check_text);
  if (result && !(*result)["problems"].empty()) checked.code = kExitDamaged;
  return checked;
}

struct CheckpointArguments : SourceArguments {
  std::string directory;

  void declare(Options& options) {
    SourceArguments::declare(options);
    options
        .add("--checkpoint_dir", directory, arg::kDirectory,
             "New directory; a running node creates it beside its metadata.path")
        .required();
  }
};

Outcome make_checkpoint(const CheckpointArguments& arguments) {
  return outcome_of_response(open_source(arguments.source).checkpoint(arguments.directory), checkpoint_text);
}

struct RaftLogArguments : SourceArguments {
  std::uint64_t first_index = 0, limit = 100;

  void declare(Options& options) {
    SourceArguments::declare(options);
    options.add("--from", first_index, "Start at this index; 0 is the oldest entry").shows_default();
    options.add("--limit", limit, "Limit the number of entries").shows_default();
    declare_shard(options).required();
  }
};

Outcome show_raft_log(const RaftLogArguments& arguments) {
  const Parameters parameters{{"shard", std::to_string(*arguments.rows.shard)},
                              {"from", std::to_string(arguments.first_index)},
                              {"limit", std::to_string(arguments.limit)}};
  return outcome_of_response(open_source(arguments.source).get(api::kInspect.log, parameters), log_text);
}

struct VoteArguments : SourceArguments {
  void declare(Options& options) {
    SourceArguments::declare(options);
    declare_shard(options).required();
  }
};

Outcome show_vote(const VoteArguments& arguments) {
  const Parameters parameters{{"shard", std::to_string(*arguments.rows.shard)}};
  return outcome_of_response(open_source(arguments.source).get(api::kInspect.vote, parameters), vote_text);
}

}  // namespace
}  // namespace inspect

Commands inspect_commands() {
  using namespace inspect;
  return {
      command_group<LeadingArguments>(
          "inspect", "Inspect a node's metadata and Raft state",
          "Examples:\n"
          "  kraken inspect families --data /var/lib/kraken/metadata      # stopped node, read-only\n"
          "  kraken inspect scan tag --prefix library/ --host 127.0.0.1   # running node\n"
          "  kraken inspect get tag library/app:v1\n"
          "  kraken inspect --db=/var/lib/kraken/metadata --column_family=tag dump --hex\n"
          "  kraken inspect check\n  kraken inspect log --shard 7 --limit 20\n"
          "  kraken inspect vote --shard 0"),
      command<list_families, SourceArguments>("inspect families", "List column families and their row counts")
          .also_named("list_column_families"),
      command<scan_rows, ScanArguments>("inspect scan", "List the rows of a column family, 100 by default"),
      command<get_row, GetRowArguments>("inspect get", "Show one row of a column family"),
      command<dump_rows, DumpArguments>("inspect dump", "Print all rows of one or all column families, one per line"),
      command<list_tables, SourceArguments>("inspect tables", "List table files with their statistics")
          .also_named("list_live_files_metadata"),
      command<check_references, CheckReferencesArguments>(
          "inspect check", "Verify the references between tags, manifests, blob records and files"),
      command<make_checkpoint, CheckpointArguments>("inspect checkpoint",
                                                    "Write a consistent copy of the metadata, for inspection"),
      command<show_raft_log, RaftLogArguments>("inspect log", "Show a shard's Raft log entries"),
      command<show_vote, VoteArguments>("inspect vote", "Show a shard's persisted term, vote and commit index")};
}

}  // namespace kraken::tools
