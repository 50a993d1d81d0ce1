#include "src/node/metadata/state/applier.h"

namespace kraken::metadata::state {

Outcome Applier::run(const Command& command, std::size_t command_bytes) {
  if (const auto row = get(kRevisionBase)) at_.index += row->base;
  out_ = {};
  out_.index = at_.index;
  out_.now = at_.now;
  const auto* repository = repository_of(command);
  if (repository != nullptr && repository->str().empty() && !std::holds_alternative<ArriveIn>(command))
    malformed("no repository");
  else if (std::holds_alternative<PeerBatch>(command) && command_bytes > kPeerBatchBytesMax)
    malformed(fmt::format("a peer batch of {} bytes", command_bytes));
  else
    std::visit([this](const auto& c) { on(c); }, command);
  return std::move(out_);
}

void Applier::erase_all(const KeyRange& keys) {
  std::vector<std::string> found;
  readable(rows_.scan_bytes(keys, [&](std::string_view key, std::string_view) {
    found.emplace_back(key);
    return true;
  }));
  for (const std::string& key : found) writes_.erase(keys.family, key);
}

void Applier::on(const Tick&) {}

}  // namespace kraken::metadata::state
