#pragma once
// The image service of the Container Runtime Interface, which containerd and CRI-O offer to the kubelet. Errors are
// those of call_grpc. Threads: any loop.

#include <string>

#include "src/net/task.h"

namespace kraken::unpack {

/// The directory of unpacked images, as the runtime sees it.
net::Task<std::string> cri_image_directory(std::string socket);
net::Task<bool> cri_has_image(std::string socket, std::string image);
/// Returns when the image is unpacked.
net::Task<> cri_pull(std::string socket, std::string image);

}  // namespace kraken::unpack
