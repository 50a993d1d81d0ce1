#include "tools/client/transfer.h"

#include <fcntl.h>

#include "src/base/file.h"
#include "src/base/printable.h"
#include "src/net/each.h"
#include "src/net/transfer_slots.h"
#include "storage/backend/http_service.h"

namespace kraken::client {
namespace {

constexpr std::size_t kLargeFilesAtOnce = 8;
constexpr int kFailuresMax = 6;

}  // namespace

Result<> for_each_file(Registry& registry, std::vector<artifact::File>& files,
                       const std::function<net::Task<>(artifact::File&)>& work) {
  std::vector<std::uint64_t> sizes;
  sizes.reserve(files.size());
  for (const artifact::File& file : files) sizes.push_back(file.bytes);
  net::TransferSlots slots(kLargeFilesAtOnce);
  return registry.run(slots.for_each(std::move(sizes), [&](std::size_t i) { return work(files[i]); }));
}

Result<> for_each_request(Registry& registry, std::size_t count, std::function<net::Task<>(std::size_t)> request) {
  return registry.run(net::for_each_index(count, net::TransferSlots::kSmallAtOnce, std::move(request)));
}

net::Task<> with_retries(const std::uint64_t& position, std::function<net::Task<>()> attempt) {
  std::uint64_t furthest = position;
  for (int failures = 1;; ++failures) {
    auto result = co_await attempt();
    if (result || !backend::may_pass(result.error())) co_return result;
    if (position > furthest) failures = 1;
    if (failures == kFailuresMax) co_return result;
    furthest = std::max(furthest, position);
    // The random wait alone may be too short for an agent to restart.
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(500) * (failures - 1)));
    KR_CO_CHECK(co_await backend::wait_after(failures));
  }
}

Result<std::uint64_t> hash_file(int fd, Sha256& hasher) {
  std::array<char, 64 << 10> buffer;
  for (std::uint64_t offset = 0;;) {
    KR_TRY(const std::size_t bytes, file::read_at(fd, buffer, offset));
    if (bytes == 0) return offset;
    hasher.update({buffer.data(), bytes});
    offset += bytes;
  }
}

Result<> measure(const std::filesystem::path& root, artifact::File& file) {
  KR_TRY(const UniqueFd fd, file::open(root / file.path, O_RDONLY | O_NONBLOCK));
  Sha256 hasher;
  KR_TRY(file.bytes, hash_file(fd.get(), hasher));
  file.digest = hasher.finish();
  return {};
}

std::string as_lines(const std::vector<std::string>& names) {
  constexpr std::size_t kLinesMax = 100;
  std::string lines;
  for (std::size_t i = 0; i < std::min(names.size(), kLinesMax); ++i) lines += "\n  " + printable(names[i]);
  return names.size() > kLinesMax ? fmt::format("{}\n  and {} more", lines, names.size() - kLinesMax) : lines;
}

}  // namespace kraken::client
