#include "consensus/group/peers/connectivity.h"

#include "consensus/group/counters.h"

namespace kraken::group {
namespace {

constexpr Duration kReportLife = std::chrono::seconds(4);

}  // namespace

void Connectivity::send_report(Report report, std::size_t to) {
  report.wish = wish_of(topology_.hashstate());
  for (const std::size_t peer : peers_.others())
    if (peers_.connected(peer)) report.hears.push_back(peers_[peer].label);
  const std::string payload = encode(report);
  if (payload.size() > kFrameBytesMax) return;
  if (to == kNobody) return peers_.broadcast(FrameKind::kReport, payload, true);
  peers_.send(to, FrameKind::kReport, payload, true);
}

Result<> Connectivity::on_report(std::size_t peer, std::string_view payload) {
  KR_TRY(Report report, decode_report(payload));
  const auto [entry, first] = reports_.try_emplace(peer);
  Received& last = entry->second;
  const std::uint64_t hash = !first && report.wish == last.report.wish ? last.wish_hash : hash_of(report.wish);
  if (first || context_.now() - last.at > kReportLife || last.wish_hash != hash) last.wish_since = context_.now();
  last.wish_hash = hash;
  last.at = context_.now();
  last.report = std::move(report);
  return {};
}

const Connectivity::Received* Connectivity::live(std::size_t peer) const {
  const auto found = reports_.find(peer);
  if (found == reports_.end() || !peers_.can_send(peer) || context_.now() - found->second.at >= kReportLife)
    return nullptr;
  return &found->second;
}

void Connectivity::update_links() {
  const std::string& own = context_.options.label;
  const auto in_ring = [this](const std::string& label) {
    return !topology_.formed() || topology_.state().active(label) != nullptr;
  };
  Links::Heard heard;
  std::set<std::string>& connected = heard[own];
  for (const std::size_t peer : peers_.others()) {
    if (!peers_.connected(peer) || !in_ring(peers_[peer].label)) continue;
    connected.insert(peers_[peer].label);
    const Received* received = live(peer);
    if (!received) continue;
    std::set<std::string>& hears = heard[peers_[peer].label];
    for (const std::string& label : received->report.hears)
      if (in_ring(label)) hears.insert(label);
  }
  links_.look(std::move(heard), context_.now());
  const std::vector<CutLink> cuts = links_.cuts();
  std::map<std::string, std::string> ways;
  for (const CutLink& cut : cuts) {
    if (cut.one != own && cut.other != own) continue;
    const std::string& to = cut.one == own ? cut.other : cut.one;
    ways[to] = links_.way(own, to);
  }
  counters().links_cut.set(static_cast<double>(cuts.size()));
  const std::scoped_lock lock(mutex_);
  ways_ = std::move(ways);
}

std::string Connectivity::way(const std::string& label) const {
  const std::scoped_lock lock(mutex_);
  const auto found = ways_.find(label);
  return found == ways_.end() ? std::string() : found->second;
}

}  // namespace kraken::group
