#include "tests/sim/whole/backing.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/whole/backing_process.h"

namespace kraken::sim::whole {

using namespace metadata;

namespace {

constexpr Time kTick = ms(100);
/// After it a node that wanted to let a copy go has done so, or never will.
constexpr Time kLeft = kPatience * 2 + kFrozenMax;

Bucket::Options draw(Random& r) {
  return {.late_max = kLateMax,
          .patience = ms(r.chance(0.5) ? 100 : 600),
          .lost = r.chance(0.3) ? 0 : 0.01,  // a tag takes a dozen requests
          .late = r.chance(0.2) ? 0 : 0.05,
          .late_tag = r.chance(0.2) ? 0 : 0.4,
          .cut = r.chance(0.5) ? 0 : 0.1,
          .slow = r.chance(0.6) ? 0 : 0.4};
}

}  // namespace

Backing::Backing(World& world, std::shared_ptr<VirtualLoop> loop, CommitListener& inner, uint64_t seed)
    : world_(world),
      loop_(std::move(loop)),
      inner_(inner),
      random_(seed),
      durable_(random_.chance(0.85)),
      layout_(backend::Layout::Names::kDocker, ""),
      bucket_(world, draw(random_), seed ^ 0x5eed),
      processes_(world.options.nodes) {
  bucket_.changed = [this](const std::string& key) { changed(key); };
}

Backing::~Backing() = default;

void Backing::start() {
  for (size_t i = 0; i < world_.nodes.size(); i++) world_.events.after(ms(10 * i), [this, i] { tick(i); });
  world_.events.after(ms(random_.below(1'000)), [this] { fault(); });
}

void Backing::calm() { bucket_.heal(); }

Backing::Process* Backing::process(size_t node) {
  std::shared_ptr<Process>& known = processes_[node];
  if (!world_.nodes[node]->up()) return nullptr;
  if (known == nullptr || !known->lives()) known = std::make_shared<Process>(*this, node);
  return known.get();
}

void Backing::tick(size_t node) {
  world_.events.after(kTick, [this, node] { tick(node); });
  Process* const process = this->process(node);
  if (process == nullptr || world_.nodes[node]->frozen()) return;
  if (!std::exchange(process->looking, true)) spawn(*loop_, world_.events, process->look());
  if (blobs_.empty() || process->letting_go || !random_.chance(0.2)) return;
  process->letting_go = true;
  spawn(*loop_, world_.events, process->let_go(blobs_[random_.below(blobs_.size())]));
}

void Backing::fault() {
  if (world_.calm) return;
  world_.events.after(ms(random_.below(1'000)), [this] { fault(); });
  if (random_.chance(0.05)) bucket_.stop_until(world_.events.now() + ms(random_.below(2'000)));
  if (blobs_.empty() || !random_.chance(0.5)) return;
  // Somebody deletes an object there. Not the only copy, nor one that a node counts on at this moment: nothing helps
  // against that.
  const Digest digest = blobs_[random_.below(blobs_.size())];
  const auto row = rows_.find(digest);
  const auto leaving = leaving_.find(digest);
  const bool is_counted_on = leaving != leaving_.end() && world_.events.now() - leaving->second < kLeft;
  if (row == rows_.end() || row->second.holders.empty() || is_counted_on || !is_whole(digest)) return;
  bucket_.lose(layout_.blob("", digest));
  lost_.insert(digest);
}

bool Backing::is_whole(const Digest& digest) const {
  const Bucket::Stored* stored = bucket_.find(layout_.blob("", digest));
  return stored != nullptr && stored->digest == digest;
}

void Backing::pushes(const Digest& manifest, std::vector<Digest> layers) {
  layers.push_back(manifest);
  for (const Digest& digest : layers) {
    if (std::ranges::find(blobs_, digest) != blobs_.end()) continue;
    blobs_.push_back(digest);
    // Somebody else wrote half of it once, into an object of the right name and size.
    if (random_.chance(0.2)) bucket_.put(layout_.blob("", digest), {.text = {}, .bytes = kBlobBytes, .digest = {}});
  }
  images_.insert_or_assign(manifest, std::move(layers));
}

net::Task<std::optional<Digest>> Backing::read_through(size_t node, Repository repository, TagName tag) {
  if (process(node) == nullptr) co_return fail(Code::kUnavailable, "the node is down");
  const std::shared_ptr<Process> at = processes_[node];
  const std::string name = repository.str() + ":" + tag.str();
  const auto known = at->known.find(name);
  if (known != at->known.end() && known->second.until > world_.events.now()) co_return known->second.digest;
  auto found = co_await at->place().tag(repository, tag);
  if (!found && found.error().code != Code::kNotFound) co_return std::unexpected(std::move(found).error());
  const std::optional<Digest> digest = found ? std::optional(*found) : std::nullopt;
  at->known.insert_or_assign(
      name, Process::Known{.digest = digest, .until = world_.events.now() + (digest ? kSettled : kSettled / 4)});
  co_return digest;
}

uint64_t Backing::revision_of(const Digest& manifest) const {
  const auto found = revisions_.find(manifest);
  return found == revisions_.end() ? 0 : found->second;
}

// ---- what must hold ----

void Backing::changed(const std::string& key) {
  for (auto lost = lost_.begin(); lost != lost_.end();) {
    const Digest digest = *lost++;
    if (!is_whole(digest)) continue;
    lost_.erase(digest);
    missed_.erase(digest);
  }
  const auto tag = tags_.find(key);
  const Bucket::Stored* stored = bucket_.find(key);
  if (world_.verbose && tag != tags_.end())
    fmt::print("{:>9} us in the bucket {} names {}\n", world_.events.now().count() / 1000, tag->second.name,
               stored == nullptr ? "nothing" : stored->text);
  if (tag == tags_.end() || stored == nullptr) return;
  const auto digest = Digest::parse(stored->text);
  require(digest.has_value() && images_.contains(*digest), "23 tags there", "a tag names what was never pushed");
  for (const Digest& blob : images_.at(*digest)) {
    if (!is_whole(blob) && !lost_.contains(blob))
      violated("23 tags there",
               fmt::format("{} names {}, whose blob {} is not there", tag->second.name, digest->str(), blob.str()));
  }
}

void Backing::check_record(const state::Command& command, const BlobRow& row) {
  const auto digest = std::visit(
      [](const auto& c) -> std::optional<Digest> {
        if constexpr (requires {
                        { c.digest } -> std::convertible_to<Digest>;
                      })
          return c.digest;
        return std::nullopt;
      },
      command);
  if (!digest || std::ranges::find(blobs_, *digest) == blobs_.end()) return;
  rows_.insert_or_assign(*digest, row);
  if (std::holds_alternative<state::Unbacked>(command) && lost_.contains(*digest)) missed_.insert(*digest);
  if (std::holds_alternative<state::Backed>(command)) {
    if (!is_whole(*digest) && !lost_.contains(*digest))
      violated("22 copies there",
               fmt::format("blob {} is recorded in the backend, which has none or half of it", digest->str()));
    if (missed_.contains(*digest))
      violated(
          "22 copies there",
          fmt::format("blob {} was found missing, and is recorded again though nobody has written it", digest->str()));
  }
  const bool is_held = std::ranges::any_of(row.holders, [](const Holder& holder) { return !holder.suspect; });
  if (row.state == BlobState::kArriving || is_held) return;
  if (!durable_ || !is_whole(*digest))
    violated("22 copies there", fmt::format("the last copy of blob {} has gone, and the backend {}", digest->str(),
                                            durable_ ? "has none" : "may lose it"));
}

void Backing::check_tag_task(ShardId shard, const state::TaskKey& task) const {
  const auto found = write_tasks_.find({shard, task.id()});
  if (found == write_tasks_.end()) return;
  const WriteTask& ended = found->second;
  const auto tag = tags_.find(ended.key);
  if (tag == tags_.end() || tag->second.deleted_at > ended.revision)
    return;  // the deletion, and what came after it, have their own
  const auto is_older = [&](const std::optional<std::string>& value) {
    const auto digest = Digest::parse(value.value_or(""));
    return !digest || revision_of(*digest) < ended.revision;
  };
  const Bucket::Stored* stored = bucket_.find(ended.key);
  if (stored == nullptr || is_older(stored->text))
    violated("23 tags there", fmt::format("the write-back of {} has ended and the value of revision {} is not there",
                                          tag->second.name, ended.revision));
  if (std::ranges::any_of(bucket_.coming(ended.key), is_older))
    violated("23 tags there",
             fmt::format("the write-back of {} has ended, and an older request may still replace revision {}",
                         tag->second.name, ended.revision));
}

void Backing::committed(ShardId shard, Index index, const group::Envelope& envelope, const Answer& answer, bool first) {
  inner_.committed(shard, index, envelope, answer, first);
  if (envelope.kind != group::Envelope::Kind::kCommand || answer.verdict != group::Verdict::kApplied || !first ||
      shard == kSystemShard)
    return;
  const auto command = state::decode_command(envelope.command);
  const auto outcome = state::decode_outcome(answer.result);
  if (!command || !outcome || !outcome->done()) return;
  if (outcome->blob) check_record(*command, *outcome->blob);
  if (const auto* put = std::get_if<state::PutManifest>(&*command); put != nullptr && is_backed(put->repository)) {
    for (const TagName& tag : put->tags) {
      Tag& now = tags_[tag_key(put->repository, tag)];
      now.name = put->repository.str() + ":" + tag.str();
      now.digest = put->manifest;
      revisions_[put->manifest] = raft::raw(index);
    }
  } else if (const auto* gone = std::get_if<state::DeleteTag>(&*command);
             gone != nullptr && is_backed(gone->repository)) {
    Tag& now = tags_.at(tag_key(gone->repository, gone->tag));
    now.digest.reset();
    now.deleted_at = raft::raw(index);
  } else if (const auto* claim = std::get_if<state::ClaimTask>(&*command)) {
    if (const auto task = write_tasks_.find({shard, claim->task.id()}); task != write_tasks_.end())
      task->second.revision = outcome->task->tag_revision;
  } else if (const auto* finish = std::get_if<state::FinishTask>(&*command)) {
    check_tag_task(shard, finish->task);
  } else if (const auto* clear = std::get_if<state::ClearTombstone>(&*command); clear != nullptr && clear->tag) {
    const std::string key = tag_key(clear->repository, *clear->tag);
    const auto writes = [](const std::optional<std::string>& value) { return value.has_value(); };
    if (world_.verbose)
      fmt::print("{:>9} us the tombstone of {}:{} goes\n", world_.events.now().count() / 1000, clear->repository.str(),
                 clear->tag->str());
    if (bucket_.find(key) != nullptr || std::ranges::any_of(bucket_.coming(key), writes))
      violated("23 tags there", fmt::format("{}:{} was deleted, its tombstone has gone, and the bucket has it or will",
                                            clear->repository.str(), clear->tag->str()));
  }
}

std::string Backing::missing() const {
  for (uint32_t i = 0; i < world_.shards.count(); i++) {
    const ShardId shard = world_.shards.at(i);
    for (const auto& process : processes_) {
      if (process == nullptr || !process->lives() || !process->leads(shard)) continue;
      const auto left = process->left.find(shard);
      if (left == process->left.end()) return fmt::format("shard {}: nobody has looked at its tasks", shard.value());
      if (left->second != 0) return fmt::format("shard {}: {} tasks of write-back", shard.value(), left->second);
    }
  }
  return {};
}

void Backing::settle() const {
  for (const auto& [key, tag] : tags_) {
    const Bucket::Stored* stored = bucket_.find(key);
    const std::string there = stored == nullptr ? "" : stored->text;
    const std::string here = tag.digest ? tag.digest->str() : "";
    if (there != here)
      violated("23 tags there",
               fmt::format("when all is quiet {} names \"{}\" here and \"{}\" there", tag.name, here, there));
  }
}

}  // namespace kraken::sim::whole
