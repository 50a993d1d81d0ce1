#pragma once
// The image service of the Container Runtime Interface, which containerd and CRI-O offer to the kubelet, and
// two calls that only containerd has. Errors are those of call_grpc. Callers set the deadlines. Threads: any loop.

#include <filesystem>
#include <string>

#include "src/net/task.h"

namespace kraken::unpack {

/// The directory of unpacked images, as the runtime sees it.
net::Task<std::string> cri_image_directory(std::string socket);
/// `image` is a name or an ID.
net::Task<bool> cri_has_image(std::string socket, std::string image);
/// Returns when the image is unpacked.
net::Task<> cri_pull(std::string socket, std::string image);

/// Removes one name of an image that was pulled through CRI, which keeps it under its ID. Returns when CRI no longer
/// reports the name. Does nothing if the runtime is not containerd, because CRI itself removes only whole images.
net::Task<> containerd_remove_name(std::string socket, std::string name);
/// The directory of all its data, as containerd sees it.
net::Task<std::filesystem::path> containerd_root(std::string socket);

}  // namespace kraken::unpack
