#include "tests/sim/whole/store.h"

#include <xxhash.h>

#include <utility>

#include "consensus/group/log_store.h"
#include "src/base/fatal.h"
#include "storage/kv/keys.h"

namespace kraken::sim::whole {
namespace {

Result<> check_range(Store::Corruption* bad, kv::Family family, std::string_view from, std::string_view to) {
  if (!bad || family != bad->gap.family || from >= bad->to || (!to.empty() && to <= bad->from)) return {};
  bad->noticed = true;
  return fail(Code::kCorrupt, "block checksum mismatch");
}

Result<> check_key(Store::Corruption* bad, kv::Family family, std::string_view key) {
  return bad && key >= bad->from ? check_range(bad, family, key, {}) : Result<>();
}

bool has_term_and_entries(const kv::Batch& batch) {
  const auto& all = batch.operations();
  for (size_t i = 0; i + 1 < all.size(); ++i)
    if (all[i + 1].key.size() > sizeof(raft::Index) &&
        all[i].key == group::hard_state_key(kv::shard_of_key(all[i + 1].key)))
      return true;
  return false;
}

class StoreSnapshot final : public kv::View {
 public:
  StoreSnapshot(Rows rows, std::shared_ptr<Store::Corruption> corruption)
      : rows_(std::move(rows)), corruption_(std::move(corruption)) {
    rows_.drop_log();
  }
  Result<std::optional<std::string>> get(kv::Family family, std::string_view key) const override {
    KR_CHECK(check_key(corruption_.get(), family, key));
    return rows_.get(family, key);
  }
  Result<> scan(kv::Family family, std::string_view from, std::string_view to, bool reverse,
                const Each& each) const override {
    KR_CHECK(check_range(corruption_.get(), family, from, to));
    return rows_.scan(family, from, to, reverse, each);
  }

 private:
  Rows rows_;
  std::shared_ptr<Store::Corruption> corruption_;
};

class StoreImport final : public kv::ShardImport {
 public:
  StoreImport(Store& store, Store::Listener& listener, kv::ShardId shard) : store_(store), listener_(listener) {
    const std::string from = kv::shard_prefix(shard);
    for (size_t i = 1; i < kv::kFamilies; i++) batch_.erase_range(kv::family_at(i), from, kv::after_prefix(from));
  }
  Result<> add(kv::Family family, std::string_view key, std::string_view value) override {
    batch_.put(family, std::string(key), std::string(value));
    return {};
  }
  Result<> commit(const kv::Batch& raft) override {
    batch_.append(raft);
    listener_.survives(Point::kBeforeInstall);
    if (!store_.write(batch_, kv::Durability::kSynced)) end_process("store.failed", "import");
    listener_.survives(Point::kAfterInstall);
    return {};
  }

 private:
  Store& store_;
  Store::Listener& listener_;
  kv::Batch batch_;
};

}  // namespace

Result<std::optional<std::string>> Rows::get(kv::Family family, std::string_view key) const {
  const auto& keys = families_[kv::raw(family)];
  if (!keys) return std::nullopt;
  const auto found = keys->find(key);
  if (found == keys->end()) return std::nullopt;
  return found->second;
}

Result<> Rows::scan(kv::Family family, std::string_view from, std::string_view to, bool reverse,
                    const Each& each) const {
  const auto keys = families_[kv::raw(family)];
  if (!keys || (!to.empty() && to <= from)) return {};
  auto first = keys->lower_bound(from);
  auto last = to.empty() ? keys->end() : keys->lower_bound(to);
  while (first != last) {
    const auto row = reverse ? --last : first++;
    if (!each(row->first, row->second)) break;
  }
  return {};
}

void Rows::toggle(kv::Family family, const Keys::value_type& row) {
  if (family == kv::Family::kRaft) return;
  const auto& [key, value] = row;
  checksums_.at(kv::shard_of_key(key).value()) ^=
      XXH3_64bits_withSeed(value.data(), value.size(), XXH3_64bits(key.data(), key.size()) + kv::raw(family));
}

void Rows::apply(const kv::Batch::Operation& operation, Undo* undo) {
  using Kind = kv::Batch::Kind;
  auto& keys = families_[kv::raw(operation.family)];
  if (keys.use_count() != 1) keys = std::make_shared<Keys>(keys ? *keys : Keys());
  const auto retire = [&](Keys::value_type& row) {
    toggle(operation.family, row);
    if (undo) undo->push_back({Kind::kPut, operation.family, row.first, std::move(row.second)});
  };
  if (operation.kind == Kind::kPut) {
    const auto [row, fresh] = keys->try_emplace(operation.key);
    if (!fresh) retire(*row);
    if (fresh && undo) undo->push_back({Kind::kErase, operation.family, operation.key, {}});
    row->second = operation.value;
    return toggle(operation.family, *row);
  }
  const std::string end = operation.kind == Kind::kErase ? operation.key + '\0' : operation.value;
  for (auto row = keys->lower_bound(operation.key); row != keys->end() && (end.empty() || row->first < end);
       row = keys->erase(row))
    retire(*row);
}

void Rows::apply(const kv::Batch& batch, Undo* undo) {
  if (undo) undo->reserve(batch.operations().size());
  for (const kv::Batch::Operation& operation : batch.operations()) apply(operation, undo);
}

void Rows::revert(const Undo& undo) {
  for (auto operation = undo.rbegin(); operation != undo.rend(); ++operation) apply(*operation, nullptr);
}

Result<std::optional<std::string>> Store::get(kv::Family family, std::string_view key) const {
  KR_CHECK(check_key(corruption_.get(), family, key));
  return rows_.get(family, key);
}

Result<> Store::scan(kv::Family family, std::string_view from, std::string_view to, bool reverse,
                     const Each& each) const {
  KR_CHECK(check_range(corruption_.get(), family, from, to));
  return rows_.scan(family, from, to, reverse, each);
}

Result<> Store::write(const kv::Batch& batch, kv::Durability durability) {
  if (!listener_.survives(Point::kBeforeWrite)) {
    // The process runs to the end of its event, and must still see its own writes.
    rows_.apply(batch, &unsynced_.emplace_back().undo);
    ++after_power_loss_;
    return {};
  }
  const bool wants_sync = durability == kv::Durability::kSynced;
  const bool fails = wants_sync && std::exchange(sync_fails_, false);
  const bool syncs = wants_sync && !fails && listener_.survives(Point::kBeforeSync) &&
                     (!has_term_and_entries(batch) || listener_.survives(Point::kBeforeTermSync));
  const Rows::Checksums before = rows_.checksums();
  rows_.apply(batch, syncs ? nullptr : &unsynced_.emplace_back().undo);
  bool touches_log = false;
  for (const kv::Batch::Operation& operation : batch.operations()) {
    touches_log |= operation.family == kv::Family::kRaft;
    if (corruption_ && operation.kind == kv::Batch::Kind::kEraseRange && operation.family == corruption_->gap.family &&
        operation.key <= corruption_->from && operation.value >= corruption_->to)
      corruption_.reset();
  }
  for (uint16_t shard = 0; shard < before.size(); ++shard)
    if (before[shard] != rows_.checksums()[shard]) listener_.rows_changed(kv::ShardId{shard});
  if (syncs) {
    sync(unsynced_.size());
    listener_.synced(batch);
    listener_.survives(Point::kAfterSync);
  } else if (touches_log) {
    unsynced_.back().for_listener = batch;
  }
  return fails ? fail(Code::kIo, "sync failed") : Result<>();
}

void Store::sync(size_t batches) {
  for (; batches > 0; --batches, unsynced_.pop_front()) listener_.synced(unsynced_.front().for_listener);
}

Rows Store::durable_rows() const {
  Rows durable = rows_;
  for (auto batch = unsynced_.rbegin(); batch != unsynced_.rend(); ++batch) durable.revert(batch->undo);
  return durable;
}

Rows Store::crash(size_t survivors) {
  sync(survivors);
  Rows durable = durable_rows();
  rows_.drop_log();  // saves the next process a copy
  return durable;
}

std::unique_ptr<kv::View> Store::snapshot() const { return std::make_unique<StoreSnapshot>(rows_, corruption_); }

Result<std::unique_ptr<kv::ShardImport>> Store::begin_import(kv::ShardId shard) {
  return std::make_unique<StoreImport>(*this, listener_, shard);
}

}  // namespace kraken::sim::whole
