// What all nodes know, in shard 0.

#include "src/node/metadata/state/applier.h"

namespace kraken::metadata::state {

bool Applier::check_setting(const PutSetting& change) {
  if (change.name.empty() || change.name.size() > kSettingNameMax) {
    malformed(fmt::format("the name of a setting has 1 to {} bytes", kSettingNameMax));
  } else if (change.value && change.value->size() > kSettingBytesMax) {
    malformed(fmt::format("a setting has at most {} bytes", kSettingBytesMax));
  } else if (change.revision) {
    const auto row = get(kSettings, Key{change.name});
    if (*change.revision != (row ? row->revision : 0)) refuse(Refusal::kRevision);
  }
  return out_.done();
}

void Applier::write_setting(const PutSetting& change) {
  const Key key{change.name};
  if (!change.value && !has(kSettings, key)) return;
  if (change.value)
    put(kSettings, key, SettingRow{.value = *change.value, .revision = at_.index});
  else
    erase(kSettings, key);
  changed_settings_.push_back(change.name);
}

void Applier::on(const PutSetting& command) {
  if (check_setting(command)) write_setting(command);
}

void Applier::on(const PutSettings& command) {
  for (const PutSetting& change : command.changes)
    if (!check_setting(change)) return;
  for (const PutSetting& change : command.changes) write_setting(change);
}

}  // namespace kraken::metadata::state
