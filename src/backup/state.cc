#include "src/backup/state.h"

#include "src/backup/json_fields.h"
#include "src/metadata/settings.h"
#include "src/metadata/state/keys.h"

namespace kraken::backup {
namespace {

using metadata::state::SettingRow;

constexpr const char* kStateSetting = "backup/state";
constexpr int kUpdateAttempts = 10;

net::Task<SettingRow> state_row(metadata::Client& metadata, metadata::Read read) {
  KR_CO_TRY(const auto found, co_await metadata::list_settings(metadata, kStateSetting, read));
  co_return found.empty() ? SettingRow{.value = "{}"} : found.front().row;
}

Result<State> state_of(const SettingRow& row) { return decode_json<State>(parse_json(row.value)); }

}  // namespace

net::Task<State> read_state(metadata::Client& metadata, metadata::Read read) {
  KR_CO_TRY(const SettingRow row, co_await state_row(metadata, read));
  co_return state_of(row);
}

net::Task<State> update_state(metadata::Client& metadata, std::function<bool(State&)> change) {
  for (int attempt = 0; attempt < kUpdateAttempts; ++attempt) {
    KR_CO_TRY(const SettingRow row, co_await state_row(metadata, metadata::Read::kLinearizable));
    KR_CO_TRY(State state, state_of(row));
    if (!change(state)) co_return state_of(row);
    const metadata::state::PutSetting command{kStateSetting, json_text(encode_json(state)), row.revision};
    KR_CO_TRY(const auto written, co_await metadata::put_setting(metadata, command));
    if (written) co_return state;
  }
  co_return fail(Code::kUnavailable, "the cluster's backup state keeps changing; try again");
}

Result<> LocalState::load(const kv::View& store) {
  KR_TRY(const auto bytes, store.get(kv::Family::kTag, metadata::state::keys::setting(kStateSetting)));
  if (!bytes) return {};
  KR_TRY(const SettingRow row, metadata::state::decode<SettingRow>(*bytes));
  const std::scoped_lock lock(mutex_);
  KR_TRY(state_, state_of(row));
  return {};
}

net::Task<> LocalState::refresh(metadata::Client& metadata) {
  KR_CO_TRY(const SettingRow row, co_await state_row(metadata, metadata::Read::kLocal));
  const std::scoped_lock lock(mutex_);
  if (row.revision <= revision_) co_return Result<>();
  KR_CO_TRY(state_, state_of(row));
  revision_ = row.revision;
  co_return Result<>();
}

State LocalState::get() const {
  const std::scoped_lock lock(mutex_);
  return state_;
}

metadata::ClientOptions::Pauses LocalState::pauses() const {
  const std::scoped_lock lock(mutex_);
  return {.deletion = state_.restoring || (state_.lease && state_.lease->pauses_deletion),
          .outbound = state_.restoring.has_value()};
}

}  // namespace kraken::backup
