#include "storage/backend/sql/sql_table.h"

namespace kraken::backend::sql_table {
namespace {

/// A row that the table takes for the tag's: whose it is, and its value.
struct Found {
  Tag tag;
  std::string value;
  bool is_of(const Tag& asked) const { return tag.repository == asked.repository && tag.name == asked.name; }
};

/// kNotFound.
Result<Found> find(SqlClient& client, const Tag& tag) {
  KR_TRY(auto rows, client.run("SELECT repository, tag, image_id FROM tags WHERE repository = ? AND tag = ?",
                               {tag.repository, tag.name}));
  if (rows.empty()) return fail(Code::kNotFound, "the database has no tag {}:{}", tag.repository, tag.name);
  SqlClient::Row& row = rows.front();
  return Found{.tag = {.repository = std::move(row[0]), .name = std::move(row[1])}, .value = std::move(row[2])};
}

Result<std::vector<std::string>> first_column(Result<std::vector<SqlClient::Row>> rows) {
  if (!rows) return std::unexpected(std::move(rows).error());
  std::vector<std::string> out;
  for (SqlClient::Row& row : *rows) out.push_back(std::move(row.front()));
  return out;
}

}  // namespace

Result<std::string> read(SqlClient& client, const Tag& tag) {
  KR_TRY(Found found, find(client, tag));
  if (!found.is_of(tag)) return fail(Code::kNotFound, "the database has no tag {}:{}", tag.repository, tag.name);
  return std::move(found.value);
}

Result<> write(SqlClient& client, const Tag& tag, const std::string& value) {
  const auto written = client.run(std::string(client.upsert()), {tag.repository, tag.name, value});
  if (!written && written.error().code != Code::kOutcomeUnknown) return std::unexpected(written.error());
  const auto found = find(client, tag);
  if (!written) {  // the statement was killed, before or after it was carried out
    if (found && found->is_of(tag) && found->value == value) return {};
    return std::unexpected(written.error());
  }
  if (!found && found.error().code == Code::kNotFound) return {};  // somebody has removed it since
  if (!found) return std::unexpected(found.error());
  if (found->is_of(tag)) return {};
  return fail(
      Code::kDenied,
      "the database collation treats {0}:{1} and {0}:{2} as the same tag, so one would be lost; fix it with: {3}",
      tag.repository, tag.name, found->tag.name, client.cure());
}

Result<> remove(SqlClient& client, const Tag& tag) {
  const std::string statement =
      fmt::format("DELETE FROM tags WHERE repository = ? AND tag = ? AND {} = ?", client.by_bytes("tag"));
  KR_CHECK(client.run(statement, {tag.repository, tag.name, tag.name}));
  return {};
}

Result<std::vector<std::string>> tags(SqlClient& client, const std::string& repository, const std::string& after,
                                      std::size_t limit) {
  const std::string statement = fmt::format(
      "SELECT tag FROM tags WHERE repository = ? AND {0} > ? ORDER BY {0} LIMIT {1}", client.by_bytes("tag"), limit);
  return first_column(client.run(statement, {repository, after}));
}

Result<std::vector<std::string>> repositories(SqlClient& client, const std::string& folder, const std::string& after,
                                              std::size_t limit) {
  const std::string rest = fmt::format("SUBSTR(repository, {})", folder.size() + 1);
  const std::string statement = fmt::format(
      "SELECT name FROM (SELECT DISTINCT "
      "CASE INSTR({0}, '/') WHEN 0 THEN {0} ELSE SUBSTR({0}, 1, INSTR({0}, '/') - 1) END AS name "
      "FROM tags WHERE SUBSTR(repository, 1, {1}) = ?) AS below WHERE {2} > ? ORDER BY {2} LIMIT {3}",
      rest, folder.size(), client.by_bytes("name"), limit);
  return first_column(client.run(statement, {folder, after}));
}

Result<std::vector<std::string>> keys(SqlClient& client, const std::string& folder, std::size_t limit) {
  const std::string statement = fmt::format(
      "SELECT repository, tag FROM tags WHERE SUBSTR(repository, 1, {}) = ? LIMIT {}", folder.size(), limit);
  KR_TRY(const auto rows, client.run(statement, {folder}));
  std::vector<std::string> out;
  for (const SqlClient::Row& row : rows) out.push_back(row[0] + ":" + row[1]);
  return out;
}

}  // namespace kraken::backend::sql_table
