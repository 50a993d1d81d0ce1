#pragma once
// The parts of a manifest that say what its entries are: platforms and annotations. Manifest::parse skips them, because
// a registry need not understand them, so any of them may be malformed. Threads: plain values.

#include <map>
#include <optional>
#include <vector>

#include "src/base/message.h"

namespace kraken {

struct Annotations {
  using Map = std::map<std::string, Lenient<std::string>, std::less<>>;
  Map all{};

  /// Empty if there is no such text.
  std::string at(std::string_view key) const;
  static Result<Annotations> from_wire(Map map) { return Annotations{std::move(map)}; }
  Map wire() const { return all; }
};

struct PlatformLabels {
  Lenient<std::string> os{}, architecture{}, variant{};
  void fields(this auto& s, auto each) { KR_SPARSE(os, architecture, variant) }
};

struct DescriptorLabels {
  Lenient<std::string> digest{}, media_type{};
  Lenient<std::optional<std::uint64_t>> size{};
  Lenient<std::optional<PlatformLabels>> platform{};
  Lenient<Annotations> annotations{};
  void fields(this auto& s, auto each) {
    each("mediaType", s.media_type);
    KR_SPARSE(digest, size, platform, annotations)
  }
};

struct ManifestLabels {
  Lenient<DescriptorLabels> config{};
  Lenient<std::vector<Lenient<DescriptorLabels>>> layers{}, manifests{};
  Lenient<Annotations> annotations{};
  void fields(this auto& s, auto each) { KR_SPARSE(config, layers, manifests, annotations) }

  /// kTooLarge beyond kManifestValuesMax; `what` names the manifest in that error. kInvalidArgument.
  static Result<ManifestLabels> read(std::string_view manifest, std::string_view what = "manifest");
};

}  // namespace kraken
