#pragma once
// Names the repository from which GET /install/package serves the package. Threads: a constant.

namespace kraken::api {

inline constexpr const char* kPackageRepository = "kraken/dist";

}  // namespace kraken::api
