// Finds the commit and the path under which a hub has a blob.

#include "src/node/catalog/hub/importer.h"
#include "src/registry/hub/names.h"

namespace kraken::hub {

using namespace std::chrono_literals;

net::Task<std::vector<Digest>> Importer::candidates(Repository repository, Digest digest) {
  KR_CO_TRY(const auto needs, co_await deps_.metadata.blobs.get_needs(digest));
  std::vector<Digest> manifests;
  for (const auto& ref : needs.refs) {
    if (ref.manifest == digest) co_return std::vector<Digest>();  // reading it would wait for this very lookup
    if (ref.repository == repository) manifests.push_back(ref.manifest);
  }
  if (!manifests.empty() || needs.refs.size() < metadata::state::kNeedsShown) co_return manifests;
  // Hundreds of models may share a tokenizer.
  KR_CO_TRY(const auto page, co_await deps_.metadata.tags.list(repository, "", metadata::state::kPageMax));
  for (const auto& tag : page.tags)
    if (tag.row.digest != digest) manifests.push_back(tag.row.digest);
  co_return manifests;
}

net::Task<Importer::Location> Importer::locate(backend::HubClient& hub, Repository repository, Digest digest) {
  KR_CO_TRY(const auto manifests, co_await candidates(repository, digest));
  Error last{Code::kNotFound, fmt::format("no revision of {} has blob {}", repository, digest)};
  bool has_tried_main = false;
  for (const Digest& manifest : manifests) {
    const auto content = co_await files_of(repository, manifest);
    if (!content && (content.error().retryable() || content.error().code == Code::kCancelled)) last = content.error();
    if (!content) continue;
    const auto& [files, commit, id, part] = **content;
    const auto file = std::ranges::find(files, digest, &artifact::File::digest);
    if (file == files.end() || !is_commit(commit) || part == Part::kListing) continue;
    const auto tag = tag_of_part({tag_of(commit).value(), part});
    if (!tag) continue;
    // A pushed manifest can have any annotations, and must not direct the cluster's token to another repository.
    const auto genuine = co_await resolve(hub, {repository, *tag});
    if (!genuine) last = genuine.error();
    if (!genuine || *genuine != manifest) continue;
    if (!removed_.find(commit + id, system_clock().wall())) co_return Location{{id, commit}, {file->path, file->bytes}};
    if (std::exchange(has_tried_main, true)) continue;
    const auto moved = co_await locate_in_main(hub, id, digest);
    if (moved) co_return moved;
    last = moved.error();
  }
  co_return std::unexpected(std::move(last));
}

void Importer::avoid(const backend::HubRevision& revision) {
  remember(removed_, revision.commit + revision.id, true, 30s);
}

net::Task<Importer::Location> Importer::locate_in_main(backend::HubClient& hub, std::string id, Digest digest) {
  FilesPtr main = listed_.find(id, system_clock().wall()).value_or(nullptr);
  if (main == nullptr) {
    KR_CO_TRY(const auto revision, co_await hub.find(id, "main"));
    if (!revision || !is_commit(revision->commit)) co_return fail(Code::kNotFound, "{} has no revision main", id);
    KR_CO_TRY(auto content, co_await builder_.list(hub, {id, revision->commit}, kListedFilesMax));
    main = std::make_shared<const artifact::Files>(std::move(content));
    remember(listed_, id, main, 1min);
  }
  const auto file = std::ranges::find(main->files, digest, &artifact::File::digest);
  if (file == main->files.end() || removed_.find(main->revision + id, system_clock().wall()))
    co_return fail(Code::kNotFound, "the hub has removed blob {} from {}", digest, id);
  co_return Location{{id, main->revision}, {file->path, file->bytes}};
}

net::Task<std::shared_ptr<const artifact::Files>> Importer::files_of(Repository repository, Digest manifest) {
  if (auto known = files_.find(manifest.hex(), system_clock().wall())) co_return *std::move(known);
  KR_CO_TRY(const std::string body, co_await deps_.catalog.read_body(std::move(repository), manifest));
  KR_CO_TRY(auto parsed, co_await deps_.pool.run([&body] { return artifact::parse(body); }));
  auto files = std::make_shared<const artifact::Files>(std::move(parsed));
  remember(files_, manifest.hex(), files, 1h);
  co_return files;
}

}  // namespace kraken::hub
