// Gives the stopped nodes of a cluster a repository that would take an hour to push: rows by the product's own state
// machine, and files. Each tag names an index of nine images. Prints JSON.
//   fill_repository --tags 100000 --repository bench/old --copies 2 node0 node1 node2
// Folder n is that of the node origin<n>, with metadata/ and blobs/ in it. Each has a replica of every shard.
#include <CLI/CLI.hpp>
#include <fstream>
#include <future>

#include "src/core/manifest.h"
#include "src/core/ring/ring.h"
#include "src/node/metadata/state/machine.h"
#include "storage/blob/store.h"
#include "storage/kv/memory/memory_store.h"
#include "storage/kv/rocksdb/open.h"

namespace {

using namespace kraken;
namespace state = metadata::state;

constexpr int kImagesOfAnIndex = 9;
constexpr std::uint32_t kShards = 128;
constexpr std::size_t kRowsOfABatch = 5000;

struct Stopped {
  std::unique_ptr<kv::Store> rows;
  std::unique_ptr<blob::Store> files;
  std::map<Digest, std::string> blobs;  // to be written
};

class Filler {
 public:
  Filler(std::map<std::string, Stopped> nodes, ring::Ring ring, Repository repository, std::uint32_t copies)
      : nodes_(std::move(nodes)), ring_(std::move(ring)), repository_(std::move(repository)), copies_(copies) {}

  Result<> fill(std::uint64_t tags) {
    KR_CHECK(apply(state::IndexReferrers{repository_}));
    const std::string config = "{}";
    KR_CHECK(push_blob(config));
    const kv::Batch common = changes_.take_batch();
    KR_CHECK(common_.write(common, kv::Durability::kBuffered));
    keep(common);
    for (std::uint64_t tag = 0; tag < tags; ++tag) {
      std::string listed;
      for (int image = 0; image < kImagesOfAnIndex; ++image) {
        const std::string body = fmt::format(
            R"({{"schemaVersion":2,"mediaType":"{}","config":{},"layers":[],"annotations":{{"n":"{}.{}"}}}})",
            media_type::kOciManifest, descriptor("application/vnd.oci.empty.v1+json", config), tag, image);
        KR_CHECK(push_manifest(body, {}));
        listed += (image == 0 ? "" : ",") + descriptor(media_type::kOciManifest, body);
      }
      KR_TRY(TagName name, TagName::parse(fmt::format("t{}", tag)));
      KR_CHECK(push_manifest(
          fmt::format(R"({{"schemaVersion":2,"mediaType":"{}","manifests":[{}]}})", media_type::kOciIndex, listed),
          {std::move(name)}));
      keep(changes_.take_batch());
    }
    // In order, neither the store nor the file system has to look anything up twice.
    std::ranges::sort(rows_, {}, [](const kv::Batch::Operation& row) { return std::tie(row.family, row.key); });
    std::vector<std::future<Result<>>> writes;
    for (auto& [label, node] : nodes_) writes.push_back(std::async(std::launch::async, [&] { return write(node); }));
    for (auto& written : writes) KR_CHECK(written.get());
    return {};
  }

 private:
  static std::string descriptor(std::string_view type, const std::string& content) {
    return fmt::format(R"({{"mediaType":"{}","digest":"{}","size":{}}})", type, Digest::of(content).str(),
                       content.size());
  }

  Result<state::Outcome> apply(const state::Command& command) {
    const Digest* const digest = state::sharded_by_digest(command);
    const auto shard = digest != nullptr ? machine_.shards().of(*digest) : machine_.shards().of(repository_);
    KR_TRY(auto outcome, state::decode_outcome(machine_.apply({shard, ++index_, {}}, encode(command), changes_)));
    if (!outcome.done()) return std::unexpected(state::error_of(outcome, name(command)));
    return outcome;
  }

  /// The task that its arrival left.
  Result<state::TaskKey> push_blob(const std::string& content) {
    state::Commit commit;
    commit.digest = Digest::of(content);
    commit.metainfo = make_metainfo(content, PieceLengths().of(content.size()));
    commit.mark_for = {};
    KR_TRY(const auto arrived, apply(state::ArriveIn{{commit.digest, {}, {}}, repository_, false}));
    commit.generation = arrived.index;
    for (const std::string& label : ring_.owners(commit.digest, copies_)) {
      Stopped& owner = nodes_.at(label);
      owner.blobs[commit.digest] = content;
      commit.holders.push_back({.store = owner.files->id(), .label = label});
    }
    KR_CHECK(apply(commit));
    return state::TaskKey{.index = arrived.index};
  }

  /// As it is days later, when no task of its push is left.
  Result<> push_manifest(const std::string& body, std::vector<TagName> tags) {
    KR_TRY(const state::TaskKey look, push_blob(body));
    KR_TRY(const Manifest manifest, Manifest::parse(body, ""));
    state::PutReferrer put;
    put.repository = repository_;
    put.manifest = Digest::of(body);
    put.media_type = manifest.media_type;
    put.size = body.size();
    put.tags = std::move(tags);
    for (const auto& reference : manifest.references) put.references.push_back(reference.digest);
    std::vector<Digest> needed = put.references;
    needed.push_back(put.manifest);
    for (const Digest& digest : needed) {
      const state::RefName ref{repository_, put.manifest, {}};
      KR_CHECK(apply(state::AddRef{digest, ref}));
      KR_CHECK(apply(state::Verified{digest, ref}));
    }
    KR_CHECK(apply(state::Collect{put.manifest, look, look.index}));
    const state::PutManifest& image = put;
    KR_CHECK(Manifest::is_index_type(put.media_type) ? apply(put) : apply(image));
    return {};
  }

  /// What was erased came and went within the batch.
  void keep(kv::Batch batch) {
    for (auto& change : batch.take())
      if (change.kind == kv::Batch::Kind::kPut) rows_.push_back(std::move(change));
  }

  Result<> write(Stopped& node) const {
    for (const auto& [digest, content] : node.blobs) {
      const std::filesystem::path path = node.files->path_of(digest);
      std::filesystem::create_directories(path.parent_path());
      if (!(std::ofstream(path) << content << std::flush)) return fail(Code::kIo, "cannot write {}", path.string());
    }
    for (std::size_t first = 0; first < rows_.size(); first += kRowsOfABatch) {
      kv::Batch batch;
      for (std::size_t i = first; i < std::min(first + kRowsOfABatch, rows_.size()); ++i)
        batch.put(rows_[i].family, rows_[i].key, rows_[i].value);
      KR_CHECK(node.rows->write(batch, kv::Durability::kBuffered));
    }
    return node.rows->flush();
  }

  std::map<std::string, Stopped> nodes_;
  const ring::Ring ring_;
  const Repository repository_;
  const std::uint32_t copies_;
  state::Machine machine_{metadata::Shards::make(kShards).value()};
  kv::MemoryStore common_;  // what all images share; they know nothing else of each other
  kv::Overlay changes_{common_};
  std::vector<kv::Batch::Operation> rows_;
  std::uint64_t index_ = std::uint64_t{1} << 40;  // which no entry of the real logs will have
};

Result<> fill(const std::vector<std::string>& folders, const std::string& name, std::uint64_t tags,
              std::uint32_t copies) {
  std::map<std::string, Stopped> nodes;
  std::vector<ring::Member> members;
  for (const std::string& folder : folders) {
    const std::string label = fmt::format("origin{}", members.size());
    members.push_back({.host = label, .label = label});
    KR_TRY(nodes[label].rows, kv::open_rocksdb(folder + "/metadata", {}));
    blob::Options options;
    options.path = folder + "/blobs";
    options.uploads_path = folder + "/uploads";
    KR_TRY(nodes[label].files, blob::Store::open(std::move(options)));
  }
  KR_TRY(ring::Ring ring, ring::Ring::make(std::move(members)));
  KR_TRY(Repository repository, Repository::parse(name));
  return Filler(std::move(nodes), std::move(ring), std::move(repository), copies).fill(tags);
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string> folders;
  std::string repository = "bench/old";
  std::uint64_t tags = 100'000;
  std::uint32_t copies = 2;
  CLI::App app("Writes a large repository into the folders of stopped nodes");
  app.add_option("folders", folders)->required();
  app.add_option("--repository", repository);
  app.add_option("--tags", tags);
  app.add_option("--copies", copies);
  CLI11_PARSE(app, argc, argv);
  if (const auto done = fill(folders, repository, tags, copies); !done) {
    fmt::print(stderr, "fill_repository: {}\n", done.error().to_string());
    return 1;
  }
  fmt::print("{{\"manifests\":{}}}\n", tags * (kImagesOfAnIndex + 1));
  return 0;
}
