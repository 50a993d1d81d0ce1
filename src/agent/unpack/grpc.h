#pragma once
// Unary gRPC over a Unix socket, with one connection per call. Threads: any loop.

#include <string>

#include "src/net/task.h"

namespace kraken::unpack {

/// Sends the encoded `request` to `method`, "/package.Service/Name", and returns the encoded response. It has no
/// deadline; cancelling it cancels the call at the server. containerd's own services act in the namespace of CRI.
///
/// kUnavailable: nothing listens. kUnsupported: the server lacks the method. kProtocol, kClosed: it does not speak
/// gRPC, or went away. kIo: any other status, with the server's message.
net::Task<std::string> call_grpc(std::string socket, std::string method, std::string request);

}  // namespace kraken::unpack
