// Names that are no SHA-256: what they stand for, and which pushes used them. Content never stands under them.

#include "src/core/digest_name.h"
#include "src/node/metadata/state/applier.h"

namespace kraken::metadata::state {

void Applier::on(const PutAlias& command) {
  if (command.pushed) return name_push(*command.pushed, command.content);
  erase_if_present(kUnusedAliases, {command.digest});
  if (!has(kAliases, {command.digest})) put(kAliases, {command.digest}, AliasRow{command.content});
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
    put(kTagsByManifest, {push.repository, manifest, tag}, PushedAs{push.name});
  }
  const auto row = get(kManifests, {push.repository, manifest});
  if (!row || row->tombstone || !row->subject) return;
  auto referrer = get(kReferrers, {push.repository, *row->subject, manifest});
  if (!referrer) return;
  referrer->pushed_as = push.name;
  put(kReferrers, {push.repository, *row->subject, manifest}, *referrer);
}

}  // namespace kraken::metadata::state
