#include "tools/inspect/rows.h"

#include <algorithm>
#include <limits>

#include "src/api/admin.h"
#include "src/base/text.h"
#include "src/node/offline/inspect_requests.h"
#include "storage/kv/rocksdb/open.h"
#include "storage/kv/rocksdb/tables.h"

namespace kraken::tools::inspect {
namespace {

/// Passes the selected rows on, one page in memory at a time.
class RowReader {
 public:
  RowReader(Source& source, const RowOptions& options, std::uint64_t limit, std::function<void(const Json&)> each)
      : source_(source), options_(options), remaining_(limit), each_(std::move(each)) {}

  /// In key order, except that `settings_last` moves them behind the tags.
  Result<> read(const std::vector<std::string>& families, bool settings_last = false) {
    if (source_.ignores_damage()) {
      KR_TRY(const auto directory, source_.metadata_directory());
      if (const auto checked = kv::check_rocksdb(directory); !checked) warn(checked.error().detail);
    }
    for (const std::string& name : families) {
      KR_TRY(const kv::Family family, offline::parse_family(name));
      Parameters parameters{{"family", name},
                            {"prefix", options_.prefix},
                            {"after", options_.after},
                            {"from_key", options_.from},
                            {"to_key", options_.to}};
      if (options_.shard) parameters["shard"] = std::to_string(*options_.shard);
      if (options_.value_hex) parameters["hex"] = "true";
      if (settings_last && family == kv::Family::kTag && !options_.shard && !damaged_) {
        KR_CHECK(read_system_shard_last(parameters));
      } else {
        KR_CHECK(damaged_ && !is_readable(family) ? read_tables(parameters) : read_pages(parameters));
      }
      if (more_) break;
    }
    return {};
  }

  bool more() const { return more_; }
  ExitCode exit_code() const { return damaged_ ? kExitDamaged : kExitOk; }

 private:
  bool is_readable(kv::Family family) {
    const auto store = source_.store();
    return store && (*store)->scan(family, "", "", false, [](std::string_view, std::string_view) { return true; });
  }

  /// A key of shard 0 in --after therefore means that the other shards were read.
  Result<> read_system_shard_last(Parameters& parameters) {
    const std::string system_shard = "0000";
    if (!options_.after.starts_with(system_shard)) {
      if (options_.after.empty()) parameters["after"] = system_shard + "ff";
      KR_CHECK(read_pages(parameters));
      if (more_) return {};
      parameters["after"] = "";
    }
    parameters["shard"] = "0";
    return read_pages(parameters);
  }

  Result<> read_pages(Parameters& parameters) {
    do {
      parameters["limit"] = std::to_string(std::min<std::uint64_t>(remaining_, offline::kInspectRowsMax));
      KR_TRY(Json page, source_.get(api::kInspect.rows, parameters));
      more_ = page.value("more", false);
      if (page["rows"].empty()) break;
      for (const Json& row : page["rows"]) each_(row);
      remaining_ -= std::min<std::uint64_t>(remaining_, page["rows"].size());
      parameters["after"] = page["rows"].back()["key_hex"];
    } while (more_ && remaining_ > 0);
    return {};
  }

  Result<> read_tables(Parameters& parameters) {
    if (!options_.after.empty())
      return fail(Code::kInvalidArgument, "--after needs an intact column family; use `kraken inspect dump`");
    KR_TRY(const auto query, offline::parse_inspect_query([&](const std::string& name) { return parameters[name]; }));
    KR_TRY(const auto directory, source_.metadata_directory());
    if (!tables_) {
      KR_TRY(tables_, kv::read_tables(directory));
      for (const kv::Table& table : *tables_)
        if (!table.family) warn(fmt::format("{}: all rows are missing: {}", table.file, *table.damage));
    }
    warn(fmt::format(
        "reading {} table by table: replaced and deleted rows may appear, and rows in the write-ahead log are missing",
        kv::name(query.family)));
    for (const kv::Table& table : *tables_) {
      if (table.family != kv::name(query.family) || more_) continue;
      const auto salvaged =
          kv::salvage_table(directory / table.file, [&](std::string_view key, std::string_view value) {
            const auto row = offline::select_row(query, key, value);
            if (!row) return true;
            more_ = remaining_ == 0;
            if (more_) return false;
            --remaining_;
            each_(offline::row_json(*row));
            return true;
          });
      if (!salvaged) warn(salvaged.error().detail);
    }
    return {};
  }

  void warn(std::string text) {
    damaged_ = true;
    flush_output();
    report({Code::kCorrupt, std::move(text)});
  }

  Source& source_;
  const RowOptions& options_;
  std::uint64_t remaining_;
  const std::function<void(const Json&)> each_;
  std::optional<std::vector<kv::Table>> tables_;
  bool more_ = false;
  bool damaged_ = false;
};

std::string json_text(const Json& value, int indent) {
  return value.dump(indent, ' ', false, Json::error_handler_t::replace);
}

/// As ldb prints it.
std::string hex_text(const Json& digits) {
  if (digits.is_null()) return "(hidden)";
  return "0x" + upper_case(digits.get<std::string>());
}

std::string row_line(const Json& row, const RowOptions& options, std::string_view separator) {
  std::string line = options.key_hex ? hex_text(row["key_hex"]) : row["key"].get<std::string>();
  if (!options.no_value)
    line.append(separator).append(options.value_hex ? hex_text(row["value_hex"]) : row["value"].get<std::string>());
  return line + "\n";
}

std::string_view scan_separator(const RowOptions& options) {
  return options.key_hex || options.value_hex ? " : " : "\n    ";
}

Outcome read_failure(const Source& source, Error error) {
  if (error.code == Code::kCorrupt && !source.is_running())
    error.detail += "\nTo read what is intact, add --ignore-damage";
  return failure(error, "inspect");
}

}  // namespace

Outcome scan(Source& source, const RowOptions& options, Printer& out) {
  // The JSON is one document, so it is bounded.
  const bool is_collected = out.format() == Output::kJson;
  const std::uint64_t wanted = options.limit.value_or(100);
  const std::uint64_t limit = is_collected ? std::min<std::uint64_t>(wanted, offline::kInspectRowsMax) : wanted;
  Json rows = Json::array();
  std::string last;
  RowReader reader(source, options, limit, [&](const Json& row) {
    last = row["key_hex"];
    if (is_collected) return rows.push_back(row);
    out.emit({row_line(row, options, scan_separator(options))});
  });
  const bool is_like_ldb = options.key_hex || options.value_hex;
  if (const auto done = reader.read({options.family}, !is_like_ldb); !done) return read_failure(source, done.error());
  Value ending{"", json_text({{"rows", std::move(rows)}, {"more", reader.more()}}, 2)};
  if (reader.more() && !last.empty()) {
    const std::string more = "... more; continue with --after " + last;
    if (options.key_hex) out.progress(more);
    if (!options.key_hex) ending.text = more + "\n";
  }
  return {ending, reader.exit_code()};
}

Outcome get(Source& source, RowOptions options, const std::string& key, Printer& out) {
  const bool is_hex = key.starts_with("0x") && !key.contains(':') && !key.contains('/');
  if (is_hex) {
    options.from = key;
    options.to = key + "00";
  } else {
    options.prefix = key;
  }
  options.limit = 10;
  if (out.format() == Output::kJson) return scan(source, options, out);
  bool found = false;
  RowReader reader(source, options, *options.limit, [&](const Json& row) {
    if (found || !(is_hex || row["key"].get<std::string>().ends_with(" " + key))) return;
    found = true;
    out.emit({options.value_hex ? hex_text(row["value_hex"]) + "\n" : row_line(row, options, scan_separator(options))});
  });
  if (const auto done = reader.read({options.family}); !done) return failure(done.error(), "inspect");
  if (found) return reader.exit_code();
  return fail(Code::kNotFound, "{} not found; list rows with `kraken inspect scan`", key);
}

Outcome dump(Source& source, const RowOptions& options, Printer& out) {
  std::uint64_t count = 0;
  const auto print_row = [&](const Json& row) {
    ++count;
    if (!options.count_only) out.emit({row_line(row, options, " ==> "), json_text(row, -1)});
  };
  RowReader reader(source, options, options.limit.value_or(std::numeric_limits<std::uint64_t>::max()), print_row);
  std::vector<std::string> families{options.family};
  if (options.family.empty()) families.assign(kv::kFamilyNames.begin(), kv::kFamilyNames.end());
  if (const auto done = reader.read(families); !done) return read_failure(source, done.error());
  const Json total{{"schema", "kraken.inspect_dump/1"}, {"event", "result"}, {"rows", count}};
  return {Value{fmt::format("Keys in range: {}\n", count), json_text(total, -1)}, reader.exit_code()};
}

}  // namespace kraken::tools::inspect
