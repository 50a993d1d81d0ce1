#include "src/base/hex.h"
#include "src/metadata/state/applier.h"

namespace kraken::metadata::state {

void unreadable(kv::Family family, std::string_view key, const Error& error) {
  throw kv::Unreadable{{error.code, fmt::format("family {} key {}: {}", kv::name(family), to_hex(key), error.detail)}};
}

Outcome Applier::run(const Command& command, std::size_t command_bytes) {
  if (const auto row = read<RevisionBaseRow>(kv::Family::kTag, keys::revision_base(at_.shard))) at_.index += row->base;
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

bool Applier::has(kv::Family family, const std::string& key) const {
  const auto value = rows_.get(family, key);
  if (!value) unreadable(family, key, value.error());
  return value->has_value();
}

std::vector<std::string> Applier::keys_in(kv::Family family, const keys::Range& range, std::size_t limit) const {
  std::vector<std::string> found;
  const auto scanned = rows_.scan(family, range.from, range.to, false, [&](std::string_view key, std::string_view) {
    found.emplace_back(key);
    return found.size() < limit;
  });
  if (!scanned) unreadable(family, range.from, scanned.error());
  return found;
}

void Applier::on(const Tick&) {}

}  // namespace kraken::metadata::state
