#include "src/node/backup/state.h"

#include "src/base/log.h"
#include "src/node/backup/json_fields.h"

namespace kraken::backup {

using metadata::kBackupState;

std::string to_setting(const State& state) { return json_text(encode_json(state)); }

Result<State> from_setting(std::string_view text, std::type_identity<State> /*type*/) {
  return decode_json<State>(json_or_null<Json>(text));
}

net::Task<State> read_state(metadata::Client& metadata) {
  KR_CO_TRY(const auto stored, co_await metadata.settings().get(kBackupState.of()));
  co_return stored.exists() ? kBackupState.value_of(stored) : State();
}

net::Task<State> update_state(metadata::Client& metadata, std::function<bool(State&)> change) {
  State result;
  const auto edit = [&](std::optional<State>& stored) {
    if (State next = stored.value_or(State()); change(next)) stored = std::move(next);
    result = stored.value_or(State());
    return Result<>();
  };
  KR_CO_CHECK(co_await metadata.settings().update(kBackupState.of(), edit, Code::kUnavailable));
  co_return result;
}

void LocalState::apply(const std::vector<metadata::Setting>& changes) {
  const std::scoped_lock lock(mutex_);
  for (const metadata::Setting& stored : changes) {
    if (stored.revision <= revision_) continue;
    auto state = kBackupState.value_of(stored);
    if (!state) return log::warn("backup.state_not_read", "error=\"{}\"", state.error().detail);
    state_ = *std::move(state);
    revision_ = stored.revision;
  }
}

State LocalState::get() const {
  const std::scoped_lock lock(mutex_);
  return state_;
}

metadata::Pauses LocalState::pauses() const {
  const std::scoped_lock lock(mutex_);
  const bool pauses_deletion = state_.restoring || (state_.lease && state_.lease->pauses_deletion);
  return {.deletion = pauses_deletion ? "a backup or restore is in progress" : "",
          .outbound = state_.restoring.has_value()};
}

}  // namespace kraken::backup
