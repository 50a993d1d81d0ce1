#include "src/node/policy/commands.h"

#include "src/node/policy/rights_rows.h"

namespace kraken::policy {

Result<> check_new(const Value& value, const Author& author) {
  KR_CHECK(kind_of(value).check_author(value, author));
  return kind_of(value).check(value, author);
}

Result<> check_not_documented(const Source& source) {
  if (source.document.empty()) return {};
  return fail(Code::kConflict, "this entry belongs to document {}; change it there, and run `kraken apply`",
              source.document);
}

net::Task<> edit_row(metadata::Settings settings, std::string row, metadata::Settings::Change<std::string> change) {
  return settings.update_text(std::move(row),
                              [change = std::move(change)](std::optional<std::string>& text) -> Result<> {
                                if (text) KR_CHECK(check_not_documented(RowText::parse(*text).source));
                                return change(text);
                              });
}

net::Task<bool> erase_row(metadata::Settings settings, std::string row) {
  bool has_existed = false;
  const auto erase = [&has_existed](std::optional<std::string>& text) {
    has_existed = std::exchange(text, std::nullopt).has_value();
    return Result<>();
  };
  KR_CO_CHECK(co_await edit_row(settings, std::move(row), erase));
  co_return has_existed;
}

net::Task<std::set<std::string>> forget_subject(metadata::Settings settings, std::string subject) {
  KR_CO_TRY(const auto rows, co_await settings.list(metadata::kRightsPrefix));
  std::set<std::string> documents;
  for (const metadata::Setting& row : rows) {
    if (!is_about(row.name, subject)) continue;
    if (std::string document = RowText::parse(row.text).source.document; !document.empty()) {
      documents.insert(std::move(document));
    } else {
      KR_CO_CHECK(co_await erase_row(settings, row.name));
    }
  }
  co_return documents;
}

}  // namespace kraken::policy
