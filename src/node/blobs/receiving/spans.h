#pragma once
// A blob on its way from one node to another with its midstates (src/core/midstates.h): the body has before each span
// the span's midstates, also before a last one that is short. Threads: the loop of the request.

#include <memory>

#include "http/client.h"
#include "src/node/blobs/peers.h"

namespace kraken::blobs {

/// REQUIRES: body.midstates.
http::GrowingFile with_midstates(Body body);
/// The blob's own bytes of such a body. The midstates of a span are in `into` before the first of its bytes is read.
/// kInvalidArgument where the body ends within them.
http::BodyReader without_midstates(http::BodyReader body, std::shared_ptr<Midstates> into);

}  // namespace kraken::blobs
