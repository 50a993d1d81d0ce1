#include "src/metadata/settings.h"

#include "src/metadata/client_ask.h"
#include "src/metadata/state/keys.h"

namespace kraken::metadata {

using state::keys::kSystemShard;

net::Task<std::vector<state::NamedSetting>> list_settings(Client& client, std::string prefix, Read read) {
  std::vector<state::NamedSetting> found;
  state::ListSettings question{.prefix = std::move(prefix), .after = {}};
  for (;;) {
    KR_CO_TRY(auto page, co_await ask(client, kSystemShard, question, read));
    for (state::NamedSetting& setting : page.settings) found.push_back(std::move(setting));
    if (!page.more || found.empty()) co_return found;
    question.after = found.back().name;
  }
}

net::Task<std::optional<state::SettingRow>> get_setting(Client& client, std::string name) {
  KR_CO_TRY(auto page, co_await ask(client, kSystemShard, state::ListSettings{name, {}}, Read::kLinearizable));
  if (page.settings.empty() || page.settings.front().name != name) co_return std::nullopt;
  co_return std::move(page.settings.front().row);
}

net::Task<std::optional<std::uint64_t>> put_setting(Client& client, state::PutSetting command) {
  KR_CO_TRY(const state::Outcome outcome, co_await client.propose(command));
  if (outcome.refusal == state::Refusal::kRevision) co_return std::optional<std::uint64_t>();
  if (!outcome.done()) co_return fail(Code::kInvalidArgument, "{}", outcome.detail);
  co_return std::optional(outcome.index);
}

}  // namespace kraken::metadata
