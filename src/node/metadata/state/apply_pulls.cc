// The record of which hosts have pulled which manifests (docs/design/pulls.md).

#include <algorithm>

#include "src/node/metadata/state/applier.h"

namespace kraken::metadata::state {

void Applier::record_last_pull(const ImagePull& pull) {
  constexpr std::size_t kIndexesMax = 16;
  const auto& [repository, manifest] = pull.image;
  std::vector<Digest> pulled = last_parts(range(kListings, repository, manifest), kIndexesMax);
  pulled.push_back(manifest);
  for (const Digest& digest : pulled) {
    if (!has_manifest(repository, digest)) continue;
    if (get(kLastPulls, {repository, digest}).value_or(LastPullRow()).time_ms < pull.time_ms)
      put(kLastPulls, {repository, digest}, LastPullRow{pull.time_ms});
  }
}

void Applier::record_host_pull(const HostPull& pull, PullRecordRow& record) {
  const auto& [repository, manifest] = pull.image;
  const auto before = get(kHostPulls, {manifest, repository, pull.host});
  if (before) {
    erase(kPullOrder, {before->sequence});
  } else {
    ++record.rows;
  }
  HostPullRow row = before.value_or(HostPullRow());
  row.time_ms = std::max(row.time_ms, pull.time_ms);  // another node may have written a later one
  if (!pull.tag.empty()) row.tag = pull.tag;
  row.sequence = record.next++;
  put(kHostPulls, {manifest, repository, pull.host}, row);
  put(kPullOrder, {row.sequence}, PullOrderRow{at_.now, manifest, repository, pull.host});
}

void Applier::trim_pulls(const RecordPulls& command, PullRecordRow& record) {
  std::vector<std::pair<std::uint64_t, PullOrderRow>> going;
  auto oldest = range(kPullOrder);
  oldest.start_at({record.first});  // or each scan would pass over all erased rows
  record.first = record.next;
  readable(rows_.scan(oldest, [&](std::uint64_t sequence, PullOrderRow row) {
    const bool is_due = at_.now - row.time >= command.keep || record.rows - going.size() > command.rows_max;
    if (!is_due || going.size() == kPullsTrimmedMax) {
      record.first = sequence;
      return false;
    }
    going.emplace_back(sequence, std::move(row));
    return true;
  }));
  for (const auto& [sequence, row] : going) {
    const Key key{row.manifest, row.repository, row.host};
    if (at_.now - row.time < command.keep)
      record.cut_ms = std::max(record.cut_ms, get(kHostPulls, key).value_or(HostPullRow()).time_ms);
    erase(kHostPulls, key);
    erase(kPullOrder, {sequence});
    --record.rows;
    ++out_.removed;
  }
}

void Applier::on(const RecordPulls& command) {
  if (std::max(command.hosts.size(), command.images.size()) > kPulledMax) return malformed("too many pulls");
  if (std::ranges::contains(command.hosts, std::string(), &HostPull::host)) return malformed("no host");
  for (const ImagePull& pull : command.images) record_last_pull(pull);
  const PullRecordRow before = get(kPullRecord).value_or(PullRecordRow());
  PullRecordRow record = before;
  for (const HostPull& pull : command.hosts) record_host_pull(pull, record);
  trim_pulls(command, record);
  if (record != before) put(kPullRecord, {}, record);
}

}  // namespace kraken::metadata::state
