#include "src/node/metadata/settings.h"

#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/pages.h"

namespace kraken::metadata {
namespace {

constexpr int kUpdateAttemptsMax = 20;  // each failure is another writer's success

net::Task<std::vector<Setting>> list_settings(Client& client, std::string prefix, Read read) {
  std::vector<Setting> found;
  const auto add = [&found](state::NamedSetting& one) {
    found.push_back({std::move(one.name), std::move(one.row.value), one.row.revision});
  };
  KR_CO_CHECK(
      co_await for_each_row(Pages(client, kSystemShard, state::ListSettings{std::move(prefix), {}}, read), add));
  co_return found;
}

net::Task<Setting> get_setting(Client& client, std::string name, Read read) {
  KR_CO_TRY(auto page, co_await ask(client, kSystemShard, state::ListSettings{name, {}}, read));
  if (page.settings.empty() || page.settings.front().name != name) co_return Setting{std::move(name)};
  state::SettingRow& row = page.settings.front().row;
  co_return Setting{std::move(name), std::move(row.value), row.revision};
}

Result<> check_declared(const state::PutSetting& change) {
  if (!change.value || is_declared_setting(change.name)) return {};
  return fail(Code::kInternal, "setting {} is of no declared kind", change.name);
}

Result<> check_declared(const state::PutSettings& command) {
  for (const state::PutSetting& change : command.changes) KR_CHECK(check_declared(change));
  return {};
}

template <class Command>
net::Task<bool> put_setting(Client& client, Command command) {
  KR_CO_CHECK(check_declared(command));
  KR_CO_TRY(const state::Outcome outcome, co_await client.propose(command));
  if (outcome.refusal == state::Refusal::kRevision) co_return false;
  if (!outcome.done()) co_return fail(Code::kInvalidArgument, "{}", outcome.detail);
  co_return true;
}

net::Task<> update_setting(Client& client, std::string name, Settings::Change<std::string> change, Code busy) {
  for (int attempt = 0; attempt < kUpdateAttemptsMax; ++attempt) {
    KR_CO_TRY(const Setting stored, co_await get_setting(client, name, Read::kLinearizable));
    const auto before = stored.exists() ? std::optional(stored.text) : std::nullopt;
    state::PutSetting command{name, before, stored.revision};
    KR_CO_CHECK(change(command.value));
    if (command.value == before) co_return Result<>();
    KR_CO_TRY(const bool is_written, co_await put_setting(client, std::move(command)));
    if (is_written) co_return Result<>();
  }
  co_return fail(busy, "{} is being modified concurrently; try again", name);
}

}  // namespace

Settings Client::settings() { return Settings(*this); }

net::Task<std::vector<Setting>> Settings::list(std::string_view prefix, Read read) const {
  return list_settings(client_, std::string(prefix), read);
}

net::Task<Setting> Settings::get(std::string name, Read read) const {
  return get_setting(client_, std::move(name), read);
}

net::Task<bool> Settings::erase(std::string name, Revision revision) const {
  return put_text(std::move(name), std::nullopt, revision);
}

net::Task<bool> Settings::put_text(std::string name, std::optional<std::string> text, Revision revision) const {
  return put_setting(client_, state::PutSetting{std::move(name), std::move(text), revision});
}

net::Task<bool> Settings::put_all(std::vector<SettingChange> changes) const {
  state::PutSettings command;
  for (SettingChange& one : changes)
    command.changes.push_back({std::move(one.name), std::move(one.text), one.revision});
  return put_setting(client_, std::move(command));
}

net::Task<> Settings::update_text(std::string name, Change<std::string> change, Code busy) const {
  return update_setting(client_, std::move(name), std::move(change), busy);
}

}  // namespace kraken::metadata
