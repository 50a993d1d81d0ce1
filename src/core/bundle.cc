#include "src/core/bundle.h"

namespace kraken {

void add_to_bundle(std::string& bundle, std::string_view metainfo_json, std::string_view content) {
  bundle.append(metainfo_json).append("\n").append(content);
}

Result<std::vector<BundledBlob>> parse_bundle(std::string_view bundle) {
  std::vector<BundledBlob> blobs;
  while (!bundle.empty()) {
    const std::size_t line_end = bundle.find('\n');
    if (line_end == std::string_view::npos) return fail(Code::kProtocol, "the bundle of blobs is truncated");
    KR_TRY(MetaInfo metainfo, MetaInfo::parse(bundle.substr(0, line_end)));
    const std::string_view content = bundle.substr(line_end + 1, metainfo.length);
    if (content.size() != metainfo.length || Digest::of(content) != metainfo.digest)
      return fail(Code::kDigestMismatch, "digest mismatch in bundled blob {}", metainfo.digest);
    bundle.remove_prefix(line_end + 1 + content.size());
    blobs.push_back({std::move(metainfo), std::string(content)});
  }
  return blobs;
}

}  // namespace kraken
