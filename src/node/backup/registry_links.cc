// The link files through which a Docker registry serves the newest set. An index of the links that exist keeps this
// incremental. It is absent while links change, so an interrupted run is followed by a complete one.

#include "src/node/backup/digest_set.h"
#include "src/node/backup/operations.h"
#include "storage/backend/layout.h"

namespace kraken::backup {
namespace {

using Link = SettingRecord;  // a key and its content

constexpr const char* kLinkIndexKey = "kraken-backup/links.ndjson.zst";

Digest identity_of(const Link& link) { return Digest::of(link.name + link.value); }

net::Task<DigestSet> identities_in(Job& job, Part index) {
  DigestSet all;
  KR_CO_CHECK(co_await job.visit({index}, [&](const Records& records) {
    for (const Link& link : records.settings) all.insert(identity_of(link));
    return Result<>();
  }));
  all.seal();
  co_return all;
}

net::Task<Part> read_link_index(Job& job, Store& store) {
  KR_CO_TRY(http::BodyReader reader, co_await store.open(kLinkIndexKey));
  KR_CO_TRY(Part index, co_await spool(job, std::move(reader)));
  KR_CO_CHECK(co_await identities_in(job, index));
  co_return index;
}

/// Applies `change` to the links of `index` that `other` lacks.
net::Task<> change_links(Job& job, Part index, Part other, std::function<net::Task<>(const Link&)> change) {
  KR_CO_TRY(const DigestSet same, co_await identities_in(job, other));
  co_return co_await job.scan({index}, [&](Records& records) {
    std::set<std::string> seen;  // images share layers
    std::erase_if(records.settings,
                  [&](const Link& link) { return same.contains(identity_of(link)) || !seen.insert(link.name).second; });
    job.progress.items += records.settings.size();
    return for_each_item(records.settings, kBlobsAtOnce, change);
  });
}

}  // namespace

net::Task<> write_registry_links(Job& job, const Location& location, Parts repositories) {
  job.progress = {.phase = "writing registry links"};
  const backend::Layout layout(backend::Layout::Names::kDocker, "");
  PartWriter writer(job.spool_directory());
  KR_CO_CHECK(co_await job.visit(std::move(repositories), [&](const Records& records) -> Result<> {
    for (const ManifestRecord& manifest : records.manifests) {
      if (!manifest.deleted)
        KR_CHECK(writer.add(Link{layout.manifest_link(manifest.repository, manifest.digest), manifest.digest.str()}));
      for (const Digest& layer : manifest.references)
        KR_CHECK(writer.add(Link{layout.layer_link(manifest.repository, layer), layer.str()}));
    }
    for (const TagRecord& tag : records.tags)
      if (!tag.deleted) KR_CHECK(writer.add(Link{layout.tag(tag.repository, tag.tag), tag.digest->str()}));
    return {};
  }));
  KR_CO_TRY(const Part wanted, co_await job.finish(writer));

  Store& store = location.store();
  auto present = co_await read_link_index(job, store);
  if (!present && !is_damage(present.error())) co_return std::unexpected(present.error());
  KR_CO_CHECK(co_await store.remove(kLinkIndexKey));
  KR_CO_CHECK(co_await store.flush());
  if (!present) {
    KR_CO_CHECK(co_await store.remove(layout.repositories("")));
    present = std::make_shared<Spool>(job.spool_directory());
  }
  KR_CO_CHECK(co_await change_links(job, *present, wanted, [&](const Link& link) -> net::Task<> {
    // A registry lists directories, so the link's own goes with it. The index is input: it may name nothing else.
    const std::string_view suffix = link.name.ends_with("/current/link") ? "current/link" : "link";
    const bool is_link =
        link.name.starts_with(layout.repositories("")) && link.name.ends_with("/link") && !link.name.contains("/../");
    return is_link ? store.remove(link.name.substr(0, link.name.size() - suffix.size()))
                   : job.note("ignored the invalid link " + link.name);
  }));
  KR_CO_CHECK(
      co_await change_links(job, wanted, *present, [&](const Link& link) { return store.put(link.name, link.value); }));
  KR_CO_CHECK(co_await store.flush());
  KR_CO_CHECK(co_await location.write_part(kLinkIndexKey, wanted));
  co_return Result<>();
}

}  // namespace kraken::backup
