// Write-back and eviction on every node, by the product's own steps (src/node/upkeep/write_back.h,
// src/node/blobs/backends/backing.h), with a bucket behind them. Repositories whose names begin with a b are kept there
// too. What must hold (docs/guides/backends.md), checked after each entry and each change in the bucket:
//
// 22 copies there   a blob is recorded there only while the bucket has it whole; and only then its last copy here may
// go 23 tags there     no tag in the bucket names what is not there; once a tag's write-back has ended, or its
// tombstone has gone, nothing
//                   older can come back there; and when all is quiet the bucket has every tag, as the cluster has it
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "storage/backend/layout.h"
#include "tests/sim/whole/bucket.h"
#include "tests/sim/whole/oracle.h"

namespace kraken::sim::whole {

class Backing final : public CommitListener {
 public:
  /// `inner` hears of each entry first.
  Backing(World& world, std::shared_ptr<VirtualLoop> loop, CommitListener& inner, uint64_t seed);
  ~Backing() override;

  void start();
  void calm();
  /// What write-back still has to do; "": nothing.
  std::string missing() const;
  /// At the end, when nothing is missing.
  void settle() const;

  void committed(ShardId shard, Index index, const group::Envelope& envelope, const Answer& answer,
                 bool first) override;

  /// Before the push of an image with these blobs.
  void pushes(const Digest& manifest, std::vector<Digest> layers);
  /// As a node answers who asks for a tag that the cluster does not have, and that has no tombstone: none, or its
  /// digest.
  net::Task<std::optional<Digest>> read_through(size_t node, Repository repository, TagName tag);
  uint64_t revision_of(const Digest& manifest) const;

  static constexpr uint64_t kBlobBytes = 100'000;  // enough that eviction looks at them

 private:
  struct Process;
  struct Tag {
    std::string name;
    std::optional<Digest> digest;  // none: deleted
    uint64_t deleted_at = 0;       // for the last time
  };
  struct WriteTask {
    std::string key;  // of the tag in the bucket
    uint64_t revision = 0;
  };

  void tick(size_t node);
  void fault();
  Process* process(size_t node);
  bool is_whole(const Digest& digest) const;
  void changed(const std::string& key);
  void check_record(const metadata::state::Command& command, const metadata::BlobRow& row);
  void check_tag_task(ShardId shard, const metadata::state::TaskKey& task) const;
  std::string tag_key(const Repository& repository, const TagName& tag) const { return layout_.tag(repository, tag); }

  World& world_;
  std::shared_ptr<VirtualLoop> loop_;
  CommitListener& inner_;
  Random random_;
  const bool durable_;
  const backend::Layout layout_;
  Bucket bucket_;
  std::vector<std::shared_ptr<Process>> processes_;  // by node; the last that was up
  std::map<std::string, Tag> tags_;                  // by key in the bucket: as the log has them
  std::map<Digest, uint64_t> revisions_;             // at which a manifest was last tagged
  std::map<Digest, std::vector<Digest>> images_;
  std::vector<Digest> blobs_;  // of all images, in the order of their first push
  std::map<Digest, metadata::BlobRow> rows_;
  std::set<Digest> lost_;           // deleted by somebody in the bucket, and not written since
  std::set<Digest> missed_;         // of these: those whose loss the log knows
  std::map<Digest, Time> leaving_;  // when a node last wanted to let its copy go
  std::map<std::pair<ShardId, std::string>, WriteTask> write_tasks_;
};

}  // namespace kraken::sim::whole
