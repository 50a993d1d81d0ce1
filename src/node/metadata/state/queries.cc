#include "src/node/metadata/state/queries.h"

#include "src/node/metadata/state/codec.h"

namespace kraken::metadata::state {

std::string encode(const Query& query) { return codec::encode_variant(query); }

Result<Query> decode_query(std::string_view bytes) { return codec::decode_variant<Query>(bytes, "query"); }

std::string encode(const Answer& answer) { return codec::encode_variant(answer); }

Result<Answer> decode_answer(std::string_view bytes) {
  return codec::decode_variant<Answer>(bytes, "answer");
}

Error unexpected_answer(std::string_view bytes) {
  const auto answer = decode_answer(bytes);
  if (!answer) return answer.error();
  if (const auto* error = std::get_if<ErrorAnswer>(&*answer)) return {static_cast<Code>(error->code), error->detail};
  return {Code::kCorrupt, "metadata: the response type does not match the query"};
}

}  // namespace kraken::metadata::state
