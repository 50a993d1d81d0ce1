#pragma once
// Docker's Engine API, over its Unix socket. Callers set the deadlines. Threads: any loop.

#include <string>

#include "src/net/task.h"

namespace kraken::unpack {

struct DockerEndpoint {
  std::string socket;
  std::string version = "1.21";  // of the API, unless the engine names its own
};

/// The directory of images, as the engine sees it. With containerd's image store, it is one of containerd's.
net::Task<std::string> docker_image_directory(DockerEndpoint docker);
net::Task<bool> docker_has_image(DockerEndpoint docker, std::string image);
/// `name` begins with a registry; `reference` is a tag or a digest. Returns when the image is unpacked.
net::Task<> docker_pull(DockerEndpoint docker, std::string name, std::string reference);

}  // namespace kraken::unpack
