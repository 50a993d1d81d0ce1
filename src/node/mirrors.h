#pragma once
// Resolves `?ns=` by this node's backends. Threads: any.

#include "src/registry/registry.h"
#include "storage/backend/backends.h"

namespace kraken::node {

class Mirrors final : public registry::Mirrors {
 public:
  /// `backends` outlives this; null: there are none.
  Mirrors(const backend::Backends* backends, bool rejects_unknown)
      : backends_(backends), rejects_unknown_(rejects_unknown) {}

  net::Task<std::optional<Repository>> find(std::string host, Repository repository) override {
    if (backends_ != nullptr) {
      KR_CO_TRY(auto local, backends_->mirror_of(host, repository));
      if (local) co_return local;
    }
    if (rejects_unknown_) co_return fail(Code::kNotFound, "no upstream registry is configured for this `ns`");
    co_return std::nullopt;
  }

 private:
  const backend::Backends* const backends_;
  const bool rejects_unknown_;
};

}  // namespace kraken::node
