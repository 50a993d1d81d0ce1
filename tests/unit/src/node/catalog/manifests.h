#pragma once
// Images and indexes with their texts, over a port that is one state machine in memory.

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <map>
#include <set>

#include "src/node/catalog/catalog.h"
#include "tests/support/spawn.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::metadata::test {

inline Repository repository(std::string_view name = "team/a") { return Repository::parse(name).value(); }
inline TagName tag(std::string_view name = "v1") { return TagName::parse(name).value(); }

inline std::string descriptor(const Digest& digest, std::string_view type) {
  return fmt::format(R"({{"mediaType":"{}","size":1,"digest":"{}"}})", type, digest.str());
}

class Manifests : public testing::Test {
 protected:
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::run_to_end(loop_, std::move(task));
  }

  /// In the cluster, and no repository's.
  Digest push_blob(const std::string& content) {
    const Digest digest = Digest::of(content);
    const PushId mark = client_.new_mark();
    state::Commit commit;
    commit.digest = digest;
    commit.push = mark;
    commit.generation = is_unwatched_
                            ? run(client_.propose(state::Arrive{digest, mark})).value().blob.value().generation
                            : run(client_.blobs.arrive(digest, mark)).value().generation;
    commit.holders = {{StoreId(StoreId::Raw{1}), "origin0", false}};
    commit.metainfo.digest = digest;
    commit.metainfo.length = 1;
    commit.metainfo.piece_length = 4;
    commit.metainfo.piece_sums = {7};
    commit.owners = 1;
    EXPECT_TRUE(run(client_.blobs.commit(std::move(commit))));
    contents_[digest] = content;
    return digest;
  }
  std::string image(const std::string& seed) {
    return fmt::format(R"({{"schemaVersion":2,"config":{},"layers":[{}]}})",
                       descriptor(Digest::of("config " + seed), "application/vnd.oci.image.config.v1+json"),
                       descriptor(Digest::of("layer " + seed), "application/vnd.oci.image.layer.v1.tar"));
  }
  Digest push_image_blobs(const std::string& seed) {
    push_blob("config " + seed);
    push_blob("layer " + seed);
    return push_blob(image(seed));
  }
  std::string index(const std::vector<Digest>& children, std::string_view type = media_type::kOciManifest) {
    std::string list;
    for (const Digest& child : children) list += (list.empty() ? "" : ",") + descriptor(child, type);
    return R"({"schemaVersion":2,"manifests":[)" + list + "]}";
  }

  Result<catalog::Written> push(const std::string& body, Repository into = repository(),
                                std::vector<TagName> tags = {tag()}) {
    push_blob(body);
    catalog::ManifestPush push =
        catalog::push_of(std::move(into), Digest::of(body), body.size(), Manifest::parse(body, "").value());
    push.tags = std::move(tags);
    return run(catalog_->put(std::move(push)));
  }
  /// By a PutManifest without extensions: what an index names is a blob like any other, and no row keeps it listed.
  Digest push_bare(const std::string& body, std::vector<TagName> tags = {tag()}) {
    const Digest digest = push_blob(body);
    const catalog::ManifestPush parsed =
        catalog::push_of(repository(), digest, body.size(), Manifest::parse(body, "").value());
    state::PutManifest put;
    put.repository = repository();
    put.manifest = digest;
    put.push = client_.new_push(port_.now());
    put.media_type = parsed.media_type;
    put.size = parsed.size;
    put.references = parsed.references;
    put.tags = std::move(tags);
    std::vector<Digest> held = parsed.references;
    held.push_back(digest);
    for (const Digest& one : held)
      EXPECT_TRUE(run(client_.propose(state::AddRef{one, {repository(), digest, put.push}})).value().done());
    EXPECT_TRUE(run(client_.propose(put)).value().done());
    return digest;
  }
  bool has(const Digest& manifest, Repository in = repository()) {
    return run(client_.manifests.get(std::move(in), manifest)).value().row.has_value();
  }
  bool has_tag(TagName name = tag()) {
    return run(client_.tags.get(repository(), std::move(name))).value().row.has_value();
  }

  boost::asio::io_context loop_;
  FakePort port_{Shards::make(8).value()};
  std::map<Digest, std::string> contents_;
  bool sparse_ = false;
  bool is_unwatched_ = false;  // blobs get no collection row
  std::uint64_t random_ = 0;
  Client client_{port_, port_.shards(), port_.blocks, {.random = [this] { return ++random_; }}};
  std::unique_ptr<catalog::Catalog> make_catalog(catalog::QuotaPort* quotas = nullptr) {
    catalog::Policy policy{.quotas = quotas};
    policy.sparse_indexes = [this](const Repository&) { return sparse_; };
    policy.from_remotes = [this](catalog::MissingImages missing) { return from_tokyo(std::move(missing)); };
    const auto reader = [this](Repository in, Digest digest) { return read(std::move(in), digest); };
    return std::make_unique<catalog::Catalog>(client_, catalog::Bodies{.read = reader}, std::move(policy));
  }
  std::unique_ptr<catalog::Catalog> catalog_ = make_catalog();
  /// A remote cluster that has `elsewhere_`.
  net::Task<std::string> from_tokyo(catalog::MissingImages missing) {
    asked_ = std::move(missing);
    for (const Digest& digest : asked_.manifests)
      if (elsewhere_.erase(digest) == 0) co_return std::string("tokyo does not have it either");
    co_return std::string();
  }
  std::set<Digest> elsewhere_;  // blobs that come here only when they are asked for
  catalog::MissingImages asked_{repository(), {}, {}};
  int reads_ = 0;
  net::Task<std::string> read(Repository in, Digest digest) {
    ++reads_;
    if (elsewhere_.contains(digest)) co_return fail(Code::kNotFound, "no blob {}", digest.str());
    KR_CO_TRY(const auto found, co_await client_.blobs.get_in(std::move(in), digest));
    if (!found.readable()) co_return fail(Code::kNotFound, "no blob {}", digest.str());
    if (!contents_.contains(digest)) co_return fail(Code::kUnavailable, "no holder of {} answers", digest.str());
    co_return contents_.at(digest);
  }
};

}  // namespace kraken::metadata::test
