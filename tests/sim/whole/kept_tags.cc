#include "tests/sim/whole/kept_tags.h"

#include <fmt/format.h>

#include <algorithm>

#include "src/node/catalog/catalog.h"

namespace kraken::sim::whole {

using namespace metadata;

namespace {

constexpr uint64_t kTags = 4, kManifests = 3;

Repository repository() { return *Repository::parse("kept"); }
TagName tag(uint64_t number) { return *TagName::parse(fmt::format("t{}", number % kTags)); }
std::string key_of(const Repository& in, const TagName& name) { return fmt::format("{}:{}", in.str(), name.str()); }

}  // namespace

net::Task<void> add_tags(Client& client, uint64_t number) {
  if (number % 4 == 0) {
    catalog::Catalog catalog(client);
    const auto deleted = co_await catalog.delete_tag(repository(), tag(number >> 8));
    if (!deleted && deleted.error().code != Code::kNotFound) co_return std::unexpected(deleted.error());
    co_return Result<>();
  }
  KR_CO_TRY(const Duration now, co_await client.tick(client.shards().of(repository())));
  state::PutManifest put;
  put.repository = repository();
  put.manifest = Digest::of(fmt::format("kept {}", (number >> 16) % kManifests));
  put.push = client.new_push(now);
  put.tags = {tag(number >> 8), tag((number >> 8) + 1)};
  put.keep = put.tags;
  KR_CO_CHECK(co_await client.propose(put));
  co_return Result<>();
}

void KeptTags::committed(ShardId shard, Index index, const group::Envelope& envelope, const Answer& answer,
                         bool first) {
  next_.committed(shard, index, envelope, answer, first);
  if (shard == kSystemShard || envelope.kind != group::Envelope::Kind::kCommand ||
      answer.verdict != group::Verdict::kApplied || !first)
    return;
  const auto command = state::decode_command(envelope.command);
  const auto outcome = state::decode_outcome(answer.result);
  if (!command || !outcome) return;
  if (const auto* put = std::get_if<state::PutManifest>(&*command)) {
    if (put->repository == repository()) look(*put, *outcome);
  } else if (const auto* deleted = std::get_if<state::DeleteTag>(&*command)) {
    if (outcome->done()) tags_.erase(key_of(deleted->repository, deleted->tag));
  }
}

void KeptTags::look(const state::PutManifest& put, const state::Outcome& outcome) {
  const auto moves = [&](const TagName& name) {
    const auto found = tags_.find(key_of(put.repository, name));
    return found != tags_.end() && found->second != put.manifest;
  };
  const bool would_move = std::ranges::any_of(put.keep, moves);
  if (outcome.refusal == state::Refusal::kExists && !would_move)
    violated("25 kept tags", fmt::format("a push of {} was refused though no tag would move", put.manifest.str()));
  if (!outcome.done()) return;
  if (would_move) violated("25 kept tags", fmt::format("a tag moved to {} that had to stay", put.manifest.str()));
  for (const TagName& name : put.tags) tags_.insert_or_assign(key_of(put.repository, name), put.manifest);
}

}  // namespace kraken::sim::whole
