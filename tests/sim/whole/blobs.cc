#include "tests/sim/whole/blobs.h"

#include <fmt/format.h>

namespace kraken::sim::whole {

using namespace metadata;

StoreId store_of(size_t node) {
  StoreId::Raw store{};
  store[0] = static_cast<uint8_t>(node + 1);
  return StoreId(store);
}

MetaInfo metainfo_of(const Digest& digest, uint64_t length, uint64_t piece_length) {
  MetaInfo m;
  m.digest = digest;
  m.length = length;
  m.piece_length = piece_length;
  m.piece_sums.assign((length + piece_length - 1) / piece_length, 7);
  return m;
}

net::Task<BlobCommitted> commit_blob(Client& client, size_t node, PushId push, uint64_t generation, MetaInfo metainfo) {
  state::Commit commit;
  commit.digest = metainfo.digest;
  commit.push = push;
  commit.generation = generation;
  commit.holders = {Holder{store_of(node), fmt::format("node{}", node), false}};
  commit.metainfo = std::move(metainfo);
  commit.owners = 1;
  return client.blobs.commit(std::move(commit));
}

net::Task<BlobCommitted> push_blob(Client& client, size_t node, Digest digest, MetaInfo metainfo,
                                   std::optional<Repository> repository) {
  const PushId push = client.new_mark();
  KR_CO_TRY(const BlobRow row, co_await client.blobs.arrive(digest, push, std::move(repository)));
  co_return co_await commit_blob(client, node, push, row.generation, std::move(metainfo));
}

}  // namespace kraken::sim::whole
