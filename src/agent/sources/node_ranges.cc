#include "src/agent/sources/node_ranges.h"

#include "src/net/deadline.h"
#include "src/net/parallel.h"

namespace kraken::agent {
namespace {

constexpr std::uint64_t kGapBytesMax = 4 << 10;
constexpr std::uint64_t kPartBytesMax = 1 << 20;
constexpr std::size_t kPartsAtOnce = 8;
constexpr Duration kPartTimeout = std::chrono::seconds(10);

}  // namespace

NodeRanges::NodeRanges(p2p::Download& download, const std::vector<p2p::ByteRange>& ranges) : download_(download) {
  for (const p2p::ByteRange& range : ranges) {
    p2p::ByteRange* const last = parts_.empty() ? nullptr : &parts_.back().range;
    if (last != nullptr && range.offset - last->end() <= kGapBytesMax && range.end() - last->offset <= kPartBytesMax) {
      last->length = range.end() - last->offset;
      continue;
    }
    for (std::uint64_t at = range.offset; at < range.end(); at += kPartBytesMax)
      parts_.push_back({{at, std::min(range.end() - at, kPartBytesMax)}});
  }
}

net::Task<std::string_view> NodeRanges::at(std::uint64_t offset) {
  while (!parts_.empty() && parts_.front().range.end() <= offset) parts_.pop_front();
  if (parts_.empty() || parts_.front().range.offset > offset) co_return std::string_view();
  if (parts_.front().content.empty()) {
    std::vector<net::Task<std::string>> requests;
    for (std::size_t i = 0; i < std::min(parts_.size(), kPartsAtOnce); ++i)
      requests.push_back(net::with_deadline(kPartTimeout, download_.read_from_node(parts_[i].range)));
    auto responses = co_await net::parallel(std::move(requests), kPartsAtOnce);
    for (std::size_t i = 0; i < responses.size(); ++i) {
      KR_CO_TRY(parts_[i].content, std::move(responses[i]));
    }
  }
  co_return std::string_view(parts_.front().content).substr(offset - parts_.front().range.offset);
}

}  // namespace kraken::agent
