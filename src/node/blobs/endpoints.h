#pragma once
// What a node answers to the other nodes about blobs, on the origin port; HttpPeers is the other end. Every 2xx names the
// store in `Kraken-Store`, every error its code (a number of src/base/error.h) in `Kraken-Code` and its text in the body.
//
//   GET    /internal/v1/store                               `Kraken-Store-Full: 1` where the disk takes no uploads,
//                                                           `Kraken-Store-Evicts: 1` where blobs leave it for want of room
//   HEAD   /internal/v1/blobs/{digest}                      Content-Length: the file's size
//   GET    /internal/v1/blobs/{digest}?offset=&length=      this node's file alone, checked; no redirect, no proxying
//   PUT    /internal/v1/blobs/{digest}?transfer={name}      stage and place
//   POST   /internal/v1/blobs/{digest}/fetch                become a holder; 202 where it takes longer
//   POST   /internal/v1/blobs/{digest}/let_go?epoch=        leave the record and unlink, where every owner has it
//   POST   /internal/v1/blobs/{digest}/write_back?place=    this node's copy to that backend; 202 where it takes longer
//   POST   /internal/v1/blobs/{digest}/refresh?namespace=&patience_ms=   from the backend into the cluster; the same
//   GET    /internal/v1/blobs/{digest}/coming?namespace=&offset=[&length=]    the same, and the bytes as they come
//   GET    /internal/v1/blobs/{digest}/hashes?namespace=&of=&known=&wait=     a HashRequest
//   POST   /internal/v1/blobs/{digest}/copy?namespace=&transfer=              stage from the swarm; 202 where it takes longer
//   POST   /internal/v1/blobs/{digest}/release?also=D,D..   unlink those that have no record
//   PUT    /internal/v1/transfers/{name}[?digest={digest}]  stage
//   POST   /internal/v1/transfers/{name}/place?digest={digest}
//   DELETE /internal/v1/transfers/{name}
//
// The body of a PUT with `Kraken-Midstates: 1` is as spans.h says; the blob's length, where known, is in kBlobBytesHeader.

#include <string_view>

#include "http/router.h"
#include "src/node/blobs/service.h"

namespace kraken::blobs {

inline constexpr std::string_view kStoreHeader = "Kraken-Store";
inline constexpr std::string_view kFetchedHeader = "Kraken-Fetched";  // Body::is_fetched
inline constexpr std::string_view kFullHeader = "Kraken-Store-Full";
inline constexpr std::string_view kEvictsHeader = "Kraken-Store-Evicts";
inline constexpr std::string_view kCodeHeader = "Kraken-Code";
inline constexpr std::string_view kMidstatesHeader = "Kraken-Midstates";
inline constexpr std::string_view kBlobBytesHeader = "Kraken-Blob-Bytes";  // of the whole, where a part is sent

/// `service` outlives the server.
void add_internal_routes(http::Router& router, Service& service);

/// The request's body as a reader. The exchange outlives it.
BodyReader body_of(http::Exchange& exchange);

}  // namespace kraken::blobs
