#include "src/node/peers/membership.h"

#include <algorithm>
#include <set>

#include "src/base/events.h"
#include "src/base/log.h"
#include "src/node/peers/placement.h"

namespace kraken::peers {

Result<> Membership::open() {
  KR_TRY(members_, config::members(config_));
  KR_TRY(ring::Ring ring, config::ring_of(config_));
  ring_.set(std::move(ring));
  for (const config::Member& member : members_)
    if (member.label == label_) ring_.found(label_, member.host);
  return {};
}

bool Membership::adopt(const group::AdoptedRing& adopted) {
  if (adopted.epoch == 0) return false;
  std::set<std::string> labels;  // the hashstate adds those that are about to join
  for (const group::RingNode& node : adopted.nodes) labels.insert(node.label);
  is_removed_ = !labels.contains(label_);
  for (const config::Member& member : hashstate()) labels.insert(member.label);
  certificates_.trust().set_nodes(std::move(labels));
  std::vector<ring::Member> leaving;
  auto ring = ring_of(adopted, config::hash_of(config_), leaving);
  if (!ring) {
    log::error("node.ring_refused", "epoch={} error=\"{}\"", adopted.epoch, ring.error().detail);
    return false;
  }
  const bool is_new = adopted.epoch != ring_.get()->epoch();
  {
    const std::scoped_lock lock(mutex_);
    for (const ring::Member& member : leaving) left_.insert_or_assign(member.label, member);
    for (const group::RingNode& node : adopted.nodes)
      if (node.active()) left_.erase(node.label);
  }
  if (!ring_.set(*std::move(ring), leaving) || !is_new) return false;
  events::record("ring", fmt::format("epoch {}", adopted.epoch),
                 fmt::format("using a ring of {} nodes", ring_.get()->size()));
  log::info("node.ring", "epoch={} nodes={} settled={}", adopted.epoch, ring_.get()->size(), adopted.settled);
  return true;
}

std::vector<config::Member> Membership::hashstate() const {
  const std::scoped_lock lock(mutex_);
  return members_;
}

Result<> Membership::set_hashstate(const config::NodeConfig& config, group::Node& groups) {
  KR_CHECK(config::ring_of(config));
  KR_TRY(auto members, config::members(config));
  const auto own = std::ranges::find(members, label_, &config::Member::label);
  if (config.hashstate.empty() || own == members.end() || own->host != own_host())
    return fail(Code::kInvalidArgument,
                "the hashstate no longer lists this node as {} at {}; that change requires a restart", label_,
                own_host());
  auto wanted = group_members(config_, members);
  const auto swap = [&] {
    const std::scoped_lock lock(mutex_);
    members_.swap(members);
  };
  swap();  // first, because the groups call adopt(), which reads it
  auto taken = groups.set_hashstate(std::move(wanted));
  if (!taken) swap();
  return taken;
}

std::vector<Member> Membership::members() const {
  std::vector<Member> all;
  const auto ring = ring_.get();
  for (const ring::Member& member : ring->members())
    all.push_back(
        {.label = member.label, .host = ring_.host_of(member.label).value_or(member.host), .weight = member.weight});
  const std::scoped_lock lock(mutex_);
  for (const auto& [label, member] : left_)
    all.push_back({.label = label, .host = member.host, .weight = member.weight, .leaves = true});
  return all;
}

std::vector<std::string> Membership::node_addresses() const {
  std::vector<std::string> addresses = own_address_.now().listen.own;
  for (const config::Member& member : hashstate()) addresses.push_back(member.host);
  for (const Member& member : members()) addresses.push_back(member.host);
  return addresses;
}

bool Membership::forget_left(const std::string& label, const group::AdoptedRing& adopted) {
  if (std::ranges::contains(adopted.nodes, label, &group::RingNode::label)) return false;
  const std::scoped_lock lock(mutex_);
  left_.erase(label);
  return true;
}

}  // namespace kraken::peers
