#pragma once
// Lets a section's header declare its `fields()` without including config/fields.h. Threads: there are only names here.

#include <vector>

namespace kraken::config {

struct Binding;
struct Field;
using Fields = std::vector<Field>;

}  // namespace kraken::config
