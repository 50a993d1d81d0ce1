#pragma once
// A node's store, in memory. A crash keeps a prefix of the batches that includes all synced ones, as storage/kv/store.h
// promises. Key ranges can be made unreadable.

#include <array>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/kv/store.h"

namespace kraken::sim::whole {

/// Cheap to copy: families are shared until they change.
class Rows final : public kv::View {
 public:
  Result<std::optional<std::string>> get(kv::Family family, std::string_view key) const override;
  Result<> scan(kv::Family family, std::string_view from, std::string_view to, bool reverse,
                const Each& each) const override;

  /// Operations that revert a batch when applied from the back.
  using Undo = std::vector<kv::Batch::Operation>;
  void apply(const kv::Batch& batch, Undo* undo = nullptr);
  void revert(const Undo& undo);
  void drop_log() { families_[kv::raw(kv::Family::kRaft)].reset(); }
  /// By shard: a checksum of all rows outside the Raft family.
  using Checksums = std::array<uint64_t, 8>;
  const Checksums& checksums() const { return checksums_; }

 private:
  using Keys = std::map<std::string, std::string, std::less<>>;
  void apply(const kv::Batch::Operation& operation, Undo* undo);
  void toggle(kv::Family family, const Keys::value_type& row);

  std::array<std::shared_ptr<Keys>, kv::kFamilies> families_;
  Checksums checksums_{};
};

/// Where the power may fail.
enum class Point : uint8_t {
  kNone,
  kBeforeWrite,
  kBeforeSync,
  kAfterSync,
  kBeforeSend,
  kAfterSend,
  kBeforeApply,
  kAfterApply,
  kBeforeInstall,
  kAfterInstall,
  kAfterBoot,
  kBeforeTermSync,  // of a batch with both a hard state and entries
  kCount,
};

/// Serves one process. The next one gets a new Store over the rows that crash() returns.
class Store final : public kv::Store {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    /// False if the power is off, from here or earlier.
    virtual bool survives(Point point) = 0;
    virtual void rows_changed(kv::ShardId shard) = 0;
    /// A batch that touches the Raft family has become durable.
    virtual void synced(const kv::Batch& batch) = 0;
  };
  /// Unreadable rows, and the possibly wider range that find_gap() reports for them.
  struct Corruption {
    std::string from, to;
    kv::Gap gap;
    bool noticed = false;
  };

  Store(Rows rows, Listener& listener) : rows_(std::move(rows)), listener_(listener) {}

  Result<std::optional<std::string>> get(kv::Family family, std::string_view key) const override;
  Result<> scan(kv::Family family, std::string_view from, std::string_view to, bool reverse,
                const Each& each) const override;
  Result<> write(const kv::Batch& batch, kv::Durability durability) override;
  /// Omits the Raft family, which the engine never reads from a snapshot.
  std::unique_ptr<kv::View> snapshot() const override;
  Result<std::unique_ptr<kv::ShardImport>> begin_import(kv::ShardId shard) override;
  bool damaged() const override { return corruption_ && corruption_->noticed; }
  std::optional<kv::Gap> find_gap() override { return damaged() ? std::optional(corruption_->gap) : std::nullopt; }
  Result<> flush() override { return write({}, kv::Durability::kSynced); }
  Statistics statistics() const override { return {}; }

  const Rows& rows() const { return rows_; }
  Rows durable_rows() const;
  /// Batches written before the power failed that are not yet durable.
  size_t unsynced() const { return unsynced_.size() - after_power_loss_; }
  Rows crash(size_t survivors);
  void fail_next_sync(bool fails) { sync_fails_ = fails; }
  /// Lasts until a range deletion covers it.
  void corrupt(std::shared_ptr<Corruption> corruption) { corruption_ = std::move(corruption); }
  bool is_corrupt() const { return corruption_ != nullptr; }

 private:
  struct Unsynced {
    Rows::Undo undo;
    kv::Batch for_listener;
  };
  void sync(size_t batches);

  Rows rows_;
  Listener& listener_;
  std::deque<Unsynced> unsynced_;
  size_t after_power_loss_ = 0;
  bool sync_fails_ = false;
  std::shared_ptr<Corruption> corruption_;
};

}  // namespace kraken::sim::whole
