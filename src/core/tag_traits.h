#pragma once
// What a node knows about a tag besides its value, and tells agents with it. Threads: plain values.

#include <string>
#include <string_view>

namespace kraken {

struct TagTraits {
  bool is_immutable = false;    // `protect` forbids both moving and deleting it
  bool is_mirrored = false;     // its value is an upstream's
  bool hides_upstream = false;  // it was pushed here, under a name that an upstream serves too

  /// Words with commas between them; empty if there is no trait.
  std::string str() const {
    std::string words = is_immutable ? ",immutable" : "";
    if (is_mirrored) words += ",mirrored";
    if (hides_upstream) words += ",hides-upstream";
    return words.erase(0, 1);
  }

  /// Ignores unknown words.
  static TagTraits parse(std::string_view text) {
    const std::string words = "," + std::string(text) + ",";
    return {words.contains(",immutable,"), words.contains(",mirrored,"), words.contains(",hides-upstream,")};
  }

  friend bool operator==(const TagTraits&, const TagTraits&) = default;
};

}  // namespace kraken
