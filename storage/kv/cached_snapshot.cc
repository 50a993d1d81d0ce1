#include "storage/kv/cached_snapshot.h"

namespace kraken::kv {

Result<std::optional<std::string>> CachedSnapshot::get(Family family, std::string_view key) const {
  Rows& rows = rows_[raw(family)];
  {
    const std::scoped_lock lock(mutex_);
    if (const auto found = rows.find(key); found != rows.end()) return found->second;
  }
  KR_TRY(auto value, snapshot_->get(family, key));
  if (key.size() + (value ? value->size() : 0) > kRowBytes) return value;
  const std::scoped_lock lock(mutex_);
  if (count_ == kRows) {
    for (Rows& some : rows_) some.clear();
    count_ = 0;
  }
  if (rows.emplace(std::string(key), value).second) ++count_;
  return value;
}

}  // namespace kraken::kv
