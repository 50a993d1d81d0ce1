// What all nodes know, in shard 0.

#include "src/node/metadata/state/applier.h"

namespace kraken::metadata::state {

void Applier::on(const PutSetting& command) {
  if (command.name.empty() || command.name.size() > kSettingNameMax)
    return malformed(fmt::format("the name of a setting has 1 to {} bytes", kSettingNameMax));
  if (command.value && command.value->size() > kSettingBytesMax)
    return malformed(fmt::format("a setting has at most {} bytes", kSettingBytesMax));
  const Key key{command.name};
  const auto row = get(kSettings, key);
  if (command.revision && *command.revision != (row ? row->revision : 0)) return refuse(Refusal::kRevision);
  if (command.value)
    put(kSettings, key, SettingRow{.value = *command.value, .revision = at_.index});
  else if (row)
    erase(kSettings, key);
  settings_changed_ = command.value || row;
}

}  // namespace kraken::metadata::state
