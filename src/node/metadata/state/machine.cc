#include "src/node/metadata/state/machine.h"

#include "src/node/metadata/state/applier.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken::metadata::state {

std::string Machine::apply(const ApplyContext& context, std::string_view bytes, kv::Overlay& rows) {
  Outcome refused;
  refused.index = context.index;
  refused.now = context.now;
  const auto command = decode_command(bytes);
  if (!command) {
    refused.refusal = Refusal::kMalformed;
    refused.detail = command.error().detail;
    return encode(refused);
  }
  if (!shard_key(*command).allows(context.shard, shards_)) {
    refused.refusal = Refusal::kWrongShard;
    return encode(refused);
  }
  Applier applier(context, rows, rules_);
  Outcome outcome = applier.run(*command, bytes.size());
  if (mutant(Mutant::kNotDeterministic)) {
    static std::uint64_t applied_here = 0;
    if (++applied_here % 50 == 0) outcome.now += std::chrono::nanoseconds(1);
  }
  if (observer_ != nullptr && (!applier.peers().empty() || applier.tasks_due() || !applier.changed_settings().empty())) {
    News& news = news_[context.shard];
    news.now = context.now;
    news.tasks = news.tasks || applier.tasks_due();
    news.settings.insert(news.settings.end(), applier.changed_settings().begin(), applier.changed_settings().end());
    news.peers.insert(news.peers.end(), applier.peers().begin(), applier.peers().end());
  }
  if (const auto* suspect = std::get_if<Suspect>(&*command); suspect != nullptr && observer_ != nullptr)
    news_[context.shard].lost_copies.push_back(suspect->digest);
  return encode(outcome);
}

void Machine::applied(ShardId shard) {
  const auto at = news_.find(shard);
  if (at == news_.end()) return;
  const News news = std::move(at->second);
  news_.erase(at);
  if (!news.peers.empty()) observer_->peers_changed(shard, news.peers, news.now);
  if (news.tasks) observer_->tasks_added(shard);
  for (const Digest& digest : news.lost_copies) observer_->copy_lost(shard, digest);
  if (!news.settings.empty()) observer_->settings_changed(news.settings);
}

void Machine::restored(ShardId shard, const kv::View& rows) {
  news_.erase(shard);
  if (observer_ != nullptr) observer_->restored(shard, rows);
}

}  // namespace kraken::metadata::state
