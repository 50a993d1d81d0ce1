#pragma once
// Questions to a shard that client.h has no method for. Threads: any loop.

#include <utility>

#include "src/node/metadata/client.h"

namespace kraken::metadata {

/// An ErrorAnswer comes back as an error.
template <class A>
Result<A> answer_in(std::string_view bytes) {
  if (auto answer = state::codec::decode_message<A>(bytes)) return *std::move(answer);
  return std::unexpected(state::unexpected_answer(bytes));
}

/// `client` outlives it.
template <class Q>
net::Task<typename Q::Answer> ask(Client& client, ShardId shard, Q question, Read read) {
  KR_CO_TRY(const std::string bytes, co_await client.query(shard, state::codec::encode_message(question), read));
  co_return answer_in<typename Q::Answer>(bytes);
}

}  // namespace kraken::metadata
