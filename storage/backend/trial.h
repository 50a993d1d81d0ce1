#pragma once
// Whether a backend can do what a push and a pull need of it. Threads: any loop.

#include <string>

#include "src/core/names.h"
#include "src/net/task.h"

namespace kraken::backend {

class Backends;
struct Place;

/// Writes, reads back and deletes a blob, a tag or both, as its entry keeps them; an upstream is only asked. In words
/// how it went, or what it failed at. Nothing of it stays. `place` outlives it.
net::Task<std::string> try_out(const Place& place);

/// Reads the image's tag, its manifest and the start of a layer from their backends, as a pull would.
net::Task<std::string> try_image(const Backends& backends, QualifiedTag image);

}  // namespace kraken::backend
