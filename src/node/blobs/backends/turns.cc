#include "src/node/blobs/backends/turns.h"

#include <algorithm>

namespace kraken::blobs {

bool is_failure_of_node(const Error& error) {
  constexpr Code kAnswers[] = {Code::kNotFound,        Code::kPending,  Code::kCancelled,          Code::kConflict,
                               Code::kInvalidArgument, Code::kTooLarge, Code::kRangeNotSatisfiable};
  return error.blame == Blame::kNode && !std::ranges::contains(kAnswers, error.code);
}

void Outsiders::add(const std::string& backend, const std::string& label) {
  const std::scoped_lock lock(mutex_);
  until_[{backend, label}] = system_clock().monotonic() + kRememberFor;
}

void Outsiders::put_last(const std::string& backend, std::vector<std::string>& labels) {
  const MonotonicTime now = system_clock().monotonic();
  const std::scoped_lock lock(mutex_);
  std::erase_if(until_, [now](const auto& entry) { return entry.second <= now; });
  std::vector<std::string> first, last;
  for (std::string& label : labels) (until_.contains({backend, label}) ? last : first).push_back(std::move(label));
  first.append_range(last);
  labels = std::move(first);
}

Turns::Turns(std::vector<std::string> labels, std::string backend, Outsiders& outsiders)
    : labels_(std::move(labels)), backend_(std::move(backend)), outsiders_(outsiders) {
  outsiders_.put_last(backend_, labels_);
}

std::optional<std::string> Turns::next() {
  if (has_ended_ || taken_ == labels_.size()) return std::nullopt;
  turn_began_ = system_clock().monotonic();
  return labels_[taken_++];
}

void Turns::succeeded() {
  for (const std::string& label : without_access_) outsiders_.add(backend_, label);
}

void Turns::failed(Error error) {
  const std::string& label = labels_[taken_ - 1];
  // A node that lacks the backend has not found out whether the blob exists.
  if (error.code == Code::kNotFound && error.blame == Blame::kAccess && !backend_.empty())
    error = {Code::kUnavailable, fmt::format("backend {} is missing from its configuration", backend_)};
  if (error.blame == Blame::kAccess) without_access_.push_back(label);
  // What most nodes cannot use is down, or refuses the whole cluster.
  if (2 * without_access_.size() > labels_.size() && !error.is_withheld()) error.blame = Blame::kBackend;

  has_ended_ = is_final(error);
  if (!has_ended_ && failure_.code == Code::kDiskFull) return;
  if (has_ended_ || error.blame != Blame::kNode) {
    failure_ = std::move(error);
  } else if (taken_ == 1 || error.code == Code::kDiskFull) {
    failure_ = std::move(error).within(label);
  }
}

bool Turns::is_final(const Error& error) const {
  if (error.blame != Blame::kAccess) return !is_failure_of_node(error);
  // The node knows its backend to be silent by now, so the client's next attempt passes it at once.
  return error.code == Code::kNotFound || system_clock().monotonic() - turn_began_ >= kSilenceMax;
}

}  // namespace kraken::blobs
