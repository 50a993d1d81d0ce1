#include "src/metadata/state/queries.h"

#include "src/metadata/state/codec.h"

namespace kraken::metadata::state {
namespace {

// In the order of the variants; the numbers go between nodes of different versions.
constexpr std::array<codec::Type, std::variant_size_v<Query>> kQueries{{
    {1, "get_tag"},
    {2, "list_tags"},
    {3, "list_repositories"},
    {4, "get_manifest"},
    {5, "get_blob"},
    {6, "get_metainfo"},
    {7, "list_blobs"},
    {8, "list_tasks"},
    {9, "list_peers"},
    {10, "get_time"},
    {11, "list_referrers"},
    {12, "get_blob_in"},
    {20, "get_alias"},
    {21, "get_pushed_tag"},
    {22, "get_elsewhere"},
    {23, "list_tombstones"},
    {24, "get_tag_version"},
    {25, "list_untagged"},
    {26, "list_unneeded"},
    {27, "get_needs"},
    {28, "get_names"},
    {29, "get_walk"},
    {30, "list_indexes"},
    {31, "list_deleted_tags"},
    {32, "get_members"},
    {33, "list_settings"},
    {34, "list_pulled"},
    {35, "get_purge"},
}};
constexpr std::array<codec::Type, std::variant_size_v<Answer>> kAnswers{{
    {1, "tag"},
    {2, "tags"},
    {3, "repositories"},
    {4, "manifest"},
    {5, "blob"},
    {6, "metainfo"},
    {7, "blobs"},
    {8, "tasks"},
    {9, "peers"},
    {10, "time"},
    {255, "error"},
    {11, "referrers"},
    {20, "alias"},
    {21, "pushed_tag"},
    {22, "elsewhere"},
    {24, "tag_version"},
    {25, "untagged"},
    {26, "unneeded"},
    {27, "needs"},
    {28, "names"},
    {29, "walk"},
    {30, "indexes"},
    {31, "deleted_tags"},
    {32, "members"},
    {33, "settings"},
    {34, "pulled"},
    {35, "purge"},
}};

}  // namespace

std::string encode(const Query& query) { return codec::encode_variant(query, kQueries); }

Result<Query> decode_query(std::string_view bytes) { return codec::decode_variant<Query>(bytes, kQueries, "query"); }

std::string encode(const Answer& answer) { return codec::encode_variant(answer, kAnswers); }

Result<Answer> decode_answer(std::string_view bytes) {
  return codec::decode_variant<Answer>(bytes, kAnswers, "answer");
}

}  // namespace kraken::metadata::state
