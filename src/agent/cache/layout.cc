#include "src/agent/cache/layout.h"

#include <fcntl.h>
#include <unistd.h>

#include "src/base/file.h"
#include "src/base/text.h"

namespace kraken::agent {

namespace fs = std::filesystem;

namespace {

constexpr std::string_view kCleanName = "_clean";
constexpr std::uint64_t kMetaBytesMax = 8u << 20;
constexpr std::uint64_t kMarkBytesMax = 64u << 20;
constexpr std::uint64_t kCapabilityBytesMax = 16u << 10;

/// Empty where the kernel does not tell it; then no stop counts as clean.
std::string boot_id() {
  const auto id = file::read_all("/proc/sys/kernel/random/boot_id", 100);
  return id ? id->substr(0, id->find('\n')) : std::string();
}

}  // namespace

fs::path folder_of(const fs::path& top, const Digest& digest) {
  const std::string hex = digest.hex();
  return top / hex.substr(0, 2) / hex.substr(2, 2) / hex;
}

void remove_empty_parent(const fs::path& top, const Digest& digest) {
  ::rmdir(folder_of(top, digest).parent_path().c_str());
}

void walk(const fs::path& top, const std::function<void(const fs::path&, const Digest&)>& take) {
  std::error_code ec;
  for (const auto& first : fs::directory_iterator(top, ec)) {
    if (!first.is_directory(ec)) continue;
    for (const auto& second : fs::directory_iterator(first.path(), ec)) {
      if (!second.is_directory(ec)) continue;
      for (const auto& third : fs::directory_iterator(second.path(), ec))
        if (const auto digest = Digest::from_hex(third.path().filename().string())) take(third.path(), *digest);
    }
  }
}

Result<MetaInfo> read_metainfo(const fs::path& folder, const Digest& digest) {
  KR_TRY(const std::string json, file::read_all(folder / kMetaName, kMetaBytesMax));
  KR_TRY(auto metainfo, MetaInfo::parse(json));
  if (metainfo.digest != digest)
    return fail(Code::kCorrupt, "{} belongs to a different blob", (folder / kMetaName).string());
  return metainfo;
}

Result<> write_metainfo(const fs::path& folder, const MetaInfo& metainfo) {
  KR_TRY(const UniqueFd fd, file::open(folder / kMetaName, O_WRONLY | O_CREAT | O_TRUNC, 0644));
  return file::write_at(fd.get(), metainfo.json(), 0);
}

std::string read_capability(const fs::path& folder) {
  return file::read_all(folder / kCapabilityName, kCapabilityBytesMax).value_or("");
}

std::unique_ptr<blob::MidstateLog> open_midstates(const std::filesystem::path& folder, const MetaInfo& metainfo,
                                                  bool for_writing) {
  if (metainfo.length < blob::MidstateLog::kBlobBytesMin) return nullptr;
  auto fd = file::open(folder / kMidstatesName, for_writing ? O_RDWR | O_CREAT : O_RDONLY, 0644);
  return fd ? std::make_unique<blob::MidstateLog>(*std::move(fd)) : nullptr;
}

StopMark take_stop_mark(const fs::path& cache_dir) {
  const fs::path path = cache_dir / kCleanName;
  const auto text = file::read_all(path, kMarkBytesMax);
  std::error_code ignored;
  fs::remove(path, ignored);
  StopMark mark;
  if (!text) return mark;
  const std::string_view boot = std::string_view(*text).substr(0, text->find('\n'));
  mark.clean = !boot.empty() && boot == boot_id();
  for (const std::string_view line : split(std::string_view(*text).substr(boot.size()), '\n'))
    if (const auto digest = Digest::from_hex(line)) mark.doubted.insert(*digest);
  return mark;
}

Result<> leave_stop_mark(const fs::path& cache_dir, const std::set<Digest>& doubted) {
  std::string text = boot_id() + "\n";
  for (const Digest& digest : doubted) text += digest.hex() + "\n";
  return file::replace(cache_dir / kCleanName, text);
}

}  // namespace kraken::agent
