#pragma once
// The whole policy at one moment. A change makes a new snapshot, which shares the kinds that it leaves alone.
// Threads: constant once made.

#include <array>
#include <map>

#include "src/node/metadata/setting_kinds.h"
#include "src/node/policy/entry.h"

namespace kraken::policy {

/// After a change that may let retention delete more, its schedule waits this long, so that people can review it.
inline constexpr std::chrono::hours kReviewTime{24};

/// The entries of one kind.
struct Table {
  std::uint64_t version = 0;              // grows with each change
  std::vector<EntryPtr> configured = {};  // in the order of the file
  std::vector<EntryPtr> stored = {};      // in the order of their rows; some may be unreadable
  std::vector<EntryPtr> in_force = {};    // the file's that no document replaces, then the readable stored ones

  /// Null if there is no such row.
  EntryPtr find(std::string_view row) const;
  /// The stored entries that `other` lacks or has in another form.
  std::vector<EntryPtr> changed_from(const Table& other) const;
};

class Snapshot {
 public:
  using Rows = std::map<std::string, metadata::Setting, std::less<>>;  // by name

  /// A snapshot is made of the rows below these.
  static std::vector<std::string> prefixes();

  Snapshot();
  /// Replaces the entries of node.yaml.
  Snapshot with_file(const config::NodeConfig& node) const;
  /// A setting that does not exist removes its row. Of two with one name, the later counts.
  Snapshot with_rows(const std::vector<metadata::Setting>& changes) const;

  const Table& table(std::size_t kind) const { return *tables_.at(kind); }
  template <class T>
  const Table& table() const {
    return table(kind_index<T>());
  }
  template <class T>
  const std::vector<EntryPtr>& all() const {
    return table<T>().in_force;
  }
  /// It grows with each change of these kinds. Reviews count as retention.
  template <class... T>
  std::uint64_t version() const {
    return (table<T>().version + ...);
  }

  /// Whether the node has read its rows. Until then, there are only the entries of the file.
  bool has_rows() const { return has_rows_; }
  /// The checksums of the file's retention and protection. When they change, all scheduled retention waits.
  const std::string& file_deletion() const { return file_deletion_; }
  /// All rows below metadata::kRightsPrefix, in order. They include revocations.
  const std::shared_ptr<const std::vector<metadata::Setting>>& rights() const { return rights_; }
  /// The rows of metadata::kDocuments.
  const Rows& documents() const { return *documents_; }
  /// The rows of metadata::kReviews.
  const Rows& reviews() const { return *reviews_; }
  bool has_secrets(std::string_view row) const { return secrets_->contains(metadata::kSecrets.of(row)); }
  /// Whether a team's webhook may have this URL.
  bool is_webhook_host(const std::string& url) const;
  /// Why the entry is not in force, or does not work. Empty if it is, and does.
  std::string problem_of(const Entry& entry) const;

 private:
  void replace(std::size_t kind, std::vector<EntryPtr> configured, std::vector<EntryPtr> stored);
  void take_entries(std::size_t kind, const Rows& changes);

  std::array<std::shared_ptr<const Table>, kKindCount> tables_;
  std::shared_ptr<const std::vector<metadata::Setting>> rights_;
  std::shared_ptr<const Rows> documents_, reviews_, secrets_;
  std::string file_deletion_;
  bool has_rows_ = false;
};

/// When the review of that row ends.
WallTime end_of_review(const metadata::Setting& row);
/// The text of a row of metadata::kReviews whose review begins now.
std::string review_text(WallTime now);

}  // namespace kraken::policy
