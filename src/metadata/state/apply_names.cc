// Names that are no SHA-256: what they stand for, and which pushes used them. Content never stands under them.

#include "src/core/digest_name.h"
#include "src/metadata/state/applier.h"

namespace kraken::metadata::state {

using kv::Family;

void Applier::on(const PutAlias& command) {
  if (command.pushed) return name_push(*command.pushed, command.content);
  const std::string key = keys::alias(at_.shard, command.digest);
  if (const std::string unused = keys::unused_alias(at_.shard, command.digest); has(Family::kMetainfo, unused))
    rows_.erase(Family::kMetainfo, unused);
  if (read<AliasRow>(Family::kMetainfo, key)) return;
  rows_.put(Family::kMetainfo, key, encode(AliasRow{command.content}));
}

bool Applier::is_named(const Repository& repository, const Digest& manifest, const TagName& tag) const {
  const std::string key = keys::tag_by_manifest(at_.shard, repository, manifest, tag);
  const auto value = rows_.get(Family::kTag, key);
  if (!value) unreadable(Family::kTag, key, value.error());
  return *value && !(*value)->empty();
}

bool Applier::check_sha512(const std::string& text) {
  if (const auto name = DigestName::parse(text); name && name->is_sha512()) return true;
  malformed("a manifest's name that is no SHA-512");
  return false;
}

void Applier::name_push(const NamedPush& push, const Digest& manifest) {
  if (!check_sha512(push.name) || !check_tags(push.tags, {})) return;
  for (const TagName& tag : push.tags) {
    const auto row = live_tag(push.repository, tag);
    if (!row || row->digest != manifest) continue;  // it has moved since
    rows_.put(Family::kTag, keys::tag_by_manifest(at_.shard, push.repository, manifest, tag),
              encode(PushedAs{push.name}));
  }
  const auto row = read<ManifestRow>(Family::kManifest, keys::manifest(at_.shard, push.repository, manifest));
  if (!row || row->tombstone || !row->subject) return;
  const std::string key = keys::referrer(at_.shard, push.repository, *row->subject, manifest);
  auto referrer = read<ReferrerRow>(Family::kManifest, key);
  if (!referrer) return;
  referrer->pushed_as = push.name;
  rows_.put(Family::kManifest, key, encode(*referrer));
}

}  // namespace kraken::metadata::state
