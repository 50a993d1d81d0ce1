#pragma once
// A container runtime's Unix socket. Threads: any loop.

#include <boost/asio/local/stream_protocol.hpp>
#include <filesystem>
#include <string>

#include "src/net/task.h"

namespace kraken::unpack {

inline constexpr const char* kContainerdSocket = "/run/containerd/containerd.sock";

using LocalSocket = boost::asio::local::stream_protocol::socket;

/// Every error but a cancellation is kUnavailable.
net::Task<LocalSocket> connect_to(std::string path);

/// The socket of the runtime that runs this host's containers. kNotFound names the places that were tried. Blocks.
Result<std::string> find_socket();

/// Where this process sees the root directory of the process behind the socket, if it may look there; otherwise "/".
net::Task<std::filesystem::path> root_behind(std::string path);

}  // namespace kraken::unpack
