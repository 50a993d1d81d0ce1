#pragma once
// Questions to a shard that client.h has no method for. Threads: any loop.

#include <utility>
#include <variant>

#include "src/metadata/client.h"

namespace kraken::metadata {

/// `client` outlives it. Errors are those of Client::query.
template <class Q>
net::Task<typename Q::Answer> ask(Client& client, ShardId shard, Q question, Read read) {
  state::Query boxed(std::move(question));
  KR_CO_TRY(state::Answer answer, co_await client.query(shard, std::move(boxed), read));
  if (auto* wanted = std::get_if<typename Q::Answer>(&answer)) co_return std::move(*wanted);
  co_return fail(Code::kCorrupt, "metadata: the response type does not match the query");
}

template <class Q>
net::Task<typename Q::Answer> Client::ask(ShardId shard, Q query, Read read) {
  return metadata::ask(*this, shard, std::move(query), read);
}

}  // namespace kraken::metadata
