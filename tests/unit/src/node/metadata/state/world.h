#pragma once
// A small world for tests of the state machine: one shard in memory, a few blob stores that are sets of digests, and
// the invariants of lifecycle §8 over both.

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/node/metadata/state/tables.h"
#include "src/node/metadata/state/machine.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::metadata::state::test {

using kraken::metadata::test::MapView;
using namespace std::chrono_literals;

inline Digest digest(int i) { return Digest::of("blob " + std::to_string(i)); }
inline const Digest kBlob = digest(1), kManifest = digest(2);
inline Repository repository(std::string_view name = "library/app") { return Repository::parse(name).value(); }
inline TagName tag(std::string_view name = "v1") { return TagName::parse(name).value(); }
inline StoreId store(int i) {
  StoreId::Raw raw{};
  raw[15] = static_cast<std::uint8_t>(i);
  return StoreId(raw);
}
inline Holder holder(int i) { return {store(i), "origin" + std::to_string(i), false}; }
inline MetaInfo metainfo(const Digest& of, std::uint64_t piece_length = 4) {
  MetaInfo info;
  info.digest = of;
  info.length = 8;
  info.piece_length = piece_length;
  info.piece_sums.resize(8 / piece_length, 7);
  return info;
}

class World {
  struct Counter final : kv::Overlay::Watch {
    std::size_t writes = 0;
    void wrote(kv::Batch::Kind, kv::Family, std::string_view, std::string_view) override { ++writes; }
  };

 public:
  explicit World(Rules rules = {}, Observer* observer = nullptr) : machine(Shards::make(1).value(), observer, rules) {}

  std::size_t operations = 0;  // of the last command's batch
  std::size_t writes = 0;      // of the last command: more, where it wrote a row more than once
  Outcome apply(const Command& command) { return apply_bytes(encode(command)); }
  Outcome apply_bytes(std::string_view bytes) {
    kv::Overlay overlay(rows);
    Counter counter;
    overlay.watch(&counter);
    const std::string outcome = machine.apply({shard, ++index, now}, bytes, overlay);
    writes = counter.writes;
    const kv::Batch batch = overlay.take_batch();
    operations = batch.operations().size();
    rows.write(batch);
    machine.applied(shard);
    ++changes;
    return decode_outcome(outcome).value();
  }
  template <class Q>
  typename Q::Answer ask(const Q& question) const {
    const Answer answer = decode_answer(machine.query(shard, encode(Query(question)), rows, now)).value();
    return std::get<typename Q::Answer>(answer);
  }
  std::optional<BlobRow> blob(const Digest& of) const { return ask(GetBlob{of, false}).row; }
  std::vector<Task> tasks(std::optional<TaskKind> kind = {}) const {
    return ask(ListTasks{false, kind, {}, kPageMax}).tasks;
  }

  PushId push() { return {now, ++random}; }
  std::uint64_t arrive(const Digest& of, const PushId& id) {
    const Outcome outcome = collects ? apply(ArriveIn{{of, id}, repository()}) : apply(Arrive{of, id});
    return outcome.blob.value().generation;
  }
  Outcome commit(const Digest& of, const PushId& id, std::uint64_t generation, std::vector<Holder> holders,
                 std::uint32_t owners = 2) {
    return apply(Commit{of, id, generation, std::move(holders), metainfo(of), owners, {}, kMarkTime});
  }
  /// A whole push: files on the stores, the record live.
  PushId push_blob(const Digest& of, const std::vector<int>& stores) {
    const PushId id = push();
    const std::uint64_t generation = arrive(of, id);
    std::vector<Holder> holders;
    for (const int i : stores) {
      place(i, of);
      holders.push_back(holder(i));
    }
    commit(of, id, generation, std::move(holders));
    return id;
  }
  /// The push's mark runs out, and cleanup removes it. The blob stays live.
  Outcome end_mark(const Digest& of, const PushId& id) {
    now += kMarkTime;
    return apply(RemoveLeftovers{Leftover::kMark, Duration::zero(), {kMarks.key(shard, {of, id})}});
  }
  /// What the blob's collect task proposes, due or not. None: it has no such task.
  std::optional<Collect> collect_command(const Digest& of) const {
    for (const Task& task : tasks(TaskKind::kCollect)) {
      if (task.row.digest == of) return Collect{of, task.key, task.row.revision, kGrace};
    }
    return std::nullopt;
  }
  Outcome collect(const Digest& of) { return apply(collect_command(of).value()); }
  /// A whole push that no manifest follows, until its task has condemned the blob.
  void push_condemned(const Digest& of) {
    collects = true;
    push_blob(of, {1, 2});
    now += kMarkTime;
    collect(of);
  }
  Outcome add_ref(const Digest& of, const Digest& manifest, const PushId& id, const Repository& in = repository()) {
    return apply(AddRef{of, {in, manifest, id}});
  }
  PutManifest put_command(const Digest& manifest, std::vector<Digest> references, const PushId& id,
                          std::vector<TagName> tags = {tag()}) const {
    PutManifest put;
    put.repository = repository();
    put.manifest = manifest;
    put.push = id;
    put.media_type = "application/vnd.oci.image.manifest.v1+json";
    put.size = 8;
    put.references = std::move(references);
    put.tags = std::move(tags);
    return put;
  }
  /// References and row. The blobs must be there.
  PushId push_manifest(const Digest& manifest, const std::vector<Digest>& references) {
    const PushId id = push();
    for (const Digest& of : references) add_ref(of, manifest, id);
    add_ref(manifest, manifest, id);
    apply(put_command(manifest, references, id));
    return id;
  }

  void place(int at, const Digest& of) {
    files.insert({at, of});
    ++changes;
  }
  void unlink(int at, const Digest& of) {
    files.erase({at, of});
    ++changes;
  }
  bool has_file(int at, const Digest& of) const { return files.contains({at, of}); }

  /// Somebody was told that the blob is there, and it must be until then (a 201, or the 200 of a HEAD).
  void promise(const Digest& of, Duration until) {
    promises.push_back({of, until});
    ++changes;
  }

  /// What is broken, in words; empty if nothing is.
  std::string broken() const;

  MapView rows;
  Machine machine;
  ShardId shard{1};
  std::uint64_t index = 0;
  std::uint64_t random = 0;
  std::uint64_t changes = 0;  // of rows, files and promises: nothing can have broken without one
  Duration now = 1s;
  bool collects = false;  // every push begins with ArriveIn: then nothing may stay that nothing needs
  std::set<std::pair<int, Digest>> files;
  std::set<int> retired;  // stores whose disk is gone
  std::vector<std::pair<Digest, Duration>> promises;

 private:
  bool held(const Digest& of, const BlobRow& row) const {
    return std::ranges::any_of(row.holders, [&](const Holder& h) { return files.contains({number(h.store), of}); });
  }
  static int number(const StoreId& id) { return static_cast<std::uint8_t>(id.raw()[15]); }
};

inline std::string World::broken() const {
  for (const auto& [key, value] : rows.rows(kv::Family::kBlob)) {
    const auto of = kBlobs.parse(key).transform([](const auto& parts) { return std::get<Digest>(parts); });
    if (!of) continue;
    const auto row = kBlobs.decode(value);
    if (!row) return "a blob row does not decode";
    for (const Holder& h : row->holders) {
      if (retired.contains(number(h.store)) || has_file(number(h.store), *of)) continue;
      return fmt::format("I6: {} names store {}, which has no file", of->str(), number(h.store));
    }
  }
  for (const auto& [key, value] : rows.rows(kv::Family::kManifest)) {
    const auto parts = kManifests.parse(key);
    const auto row = kManifests.decode(value);
    if (!parts || !row) return "a manifest row does not decode";
    if (row->tombstone) continue;
    std::vector<Digest> needs = row->references;
    needs.push_back(std::get<Digest>(*parts));
    for (const Digest& of : needs) {
      const auto ref =
          rows.get(kv::Family::kRef, kRefs.key(shard, {of, std::get<Repository>(*parts), std::get<Digest>(*parts), row->push})).value();
      if (!ref) return fmt::format("I5: {} lacks its reference to {}", std::get<Digest>(*parts).str(), of.str());
      const auto bytes = rows.get(kv::Family::kBlob, kBlobs.key(shard, {of})).value();
      if (!bytes) return fmt::format("I1: {} needs {}, which has no record", std::get<Digest>(*parts).str(), of.str());
      const auto record = kBlobs.decode(*bytes).value();
      if (record.state != BlobState::kLive)
        return fmt::format("I1: {} needs {}, which is not live", std::get<Digest>(*parts).str(), of.str());
      if (!held(of, record)) return fmt::format("I1: {} needs {}, which nobody has", std::get<Digest>(*parts).str(), of.str());
    }
  }
  std::set<Digest> collected;
  for (const Task& task : tasks(TaskKind::kCollect)) {
    if (!collected.insert(task.row.digest).second) return fmt::format("two tasks collect {}", task.row.digest.str());
    const auto needs = ask(GetNeeds{task.row.digest});
    if (!needs.collection || needs.collection->task != task.key) return fmt::format("{} does not know its task", task.row.digest.str());
  }
  for (const auto& [key, value] : rows.rows(kv::Family::kBlob)) {
    const auto of = kBlobs.parse(key).transform([](const auto& parts) { return std::get<Digest>(parts); });
    if (!collects || !of) continue;
    const auto needs = ask(GetNeeds{*of});
    const bool is_known = needs.collection && (needs.collection->task || needs.collection->is_kept);
    if (needs.refs.empty() && !is_known) return fmt::format("G8: nothing refers to {}, and no task collects it", of->str());
  }
  for (const auto& [key, value] : rows.rows(kv::Family::kBlob)) {
    const auto member = kMembers.parse(key);
    if (member && !blob(std::get<Digest>(*member))) return fmt::format("G7: {} is in {}, and has no record", std::get<Digest>(*member).str(), std::get<Repository>(*member).str());
    const auto gone = kGone.parse(key);
    if (!gone) continue;
    const auto answer = ask(GetBlob{std::get<Digest>(*gone), false});
    if (!answer.row) return fmt::format("G7: {} is gone from {}, and has no record", std::get<Digest>(*gone).str(), std::get<Repository>(*gone).str());
    if (!answer.referenced && !collected.contains(std::get<Digest>(*gone)))
      return fmt::format("G8: {} was deleted, nothing needs it, and no task collects it", std::get<Digest>(*gone).str());
  }
  std::size_t named = 0;
  for (const auto& [key, value] : rows.rows(kv::Family::kTag)) {
    const auto parts = kTags.parse(key);
    if (!parts) continue;
    const auto row = kTags.decode(value).value();
    if (row.tombstone) continue;
    ++named;
    if (!rows.get(kv::Family::kManifest, kManifests.key(shard, {std::get<Repository>(*parts), row.digest})).value())
      return fmt::format("I1: tag {} names {}, which the repository lacks", std::get<TagName>(*parts).str(), row.digest.str());
    if (!rows.get(kv::Family::kTag, kTagsByManifest.key(shard, {std::get<Repository>(*parts), row.digest, std::get<TagName>(*parts)})).value())
      return fmt::format("tag {} is not found by its manifest", std::get<TagName>(*parts).str());
  }
  std::size_t by_manifest = 0;
  for (const auto& [key, value] : rows.rows(kv::Family::kTag)) by_manifest += kTagsByManifest.parse(key) ? 1 : 0;
  if (named != by_manifest) return fmt::format("{} tags, {} of them by manifest", named, by_manifest);
  for (const auto& [of, until] : promises) {
    if (now >= until) continue;
    const auto bytes = rows.get(kv::Family::kBlob, kBlobs.key(shard, {of})).value();
    if (!bytes || !kBlobs.decode(*bytes).value().readable())
      return fmt::format("I2: {} was promised and has no record", of.str());
    if (!held(of, kBlobs.decode(*bytes).value()))
      return fmt::format("I2: {} was promised and nobody has it", of.str());
  }
  return {};
}

}  // namespace kraken::metadata::state::test
