#include "src/metadata/state/queries.h"

#include "src/metadata/state/codec.h"

namespace kraken::metadata::state {

std::string encode(const Query& query) { return codec::encode_variant(query); }

Result<Query> decode_query(std::string_view bytes) { return codec::decode_variant<Query>(bytes, "query"); }

std::string encode(const Answer& answer) { return codec::encode_variant(answer); }

Result<Answer> decode_answer(std::string_view bytes) {
  return codec::decode_variant<Answer>(bytes, "answer");
}

}  // namespace kraken::metadata::state
