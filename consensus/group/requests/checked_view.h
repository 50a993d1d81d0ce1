#pragma once
// Remembers whether rows could not be read: the state machine puts that into an answer that nobody here looks into, and
// another replica may have them. Lifetime: the view below outlives it. Threads: one owner.

#include "storage/kv/view.h"

namespace kraken::group {

class CheckedView final : public kv::View {
 public:
  explicit CheckedView(const kv::View& rows) : rows_(rows) {}

  Result<std::optional<std::string>> get(kv::Family family, std::string_view key) const override {
    return seen(rows_.get(family, key));
  }
  Result<> scan(kv::Family family, std::string_view from, std::string_view to, bool reverse,
                const Each& each) const override {
    return seen(rows_.scan(family, from, to, reverse, each));
  }
  bool whole() const { return whole_; }

 private:
  template <class T>
  Result<T> seen(Result<T> read) const {
    whole_ = whole_ && read.has_value();
    return read;
  }

  const kv::View& rows_;
  mutable bool whole_ = true;
};

}  // namespace kraken::group
