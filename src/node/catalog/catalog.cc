#include "src/node/catalog/catalog.h"

#include <algorithm>

#include "src/node/catalog/backends/backend_importer.h"
#include "src/node/catalog/backends/backend_names.h"

namespace kraken::catalog {
namespace {

net::Task<std::string> no_body(Digest digest) { co_return fail(Code::kNotFound, "blob {} not found", digest); }

}  // namespace

Catalog::Catalog(metadata::Client& client, Bodies bodies, Policy policy, std::optional<BackendAccess> access)
    : metadata_(client), bodies_(std::move(bodies)), policy_(std::move(policy)) {
  if (!access) return;
  lists_ = std::make_unique<UpstreamLists>(access->workers, access->executor, access->upstream_ttl);
  names_ = std::make_unique<BackendNames>(access->backends, *this, *lists_);
  importer_ = std::make_unique<BackendImporter>(*access, *this, *lists_);
}

Catalog::~Catalog() = default;

net::Task<std::string> Catalog::read_body(Repository repository, Digest digest) const {
  return bodies_.read ? bodies_.read(std::move(repository), digest) : no_body(digest);
}

Protection Catalog::protection(const Repository& repository, const std::optional<TagName>& tag) const {
  return policy_.protects ? policy_.protects(repository, tag) : Protection();
}

Backing Catalog::backing(const Repository& repository, const std::optional<TagName>& tag) const {
  return policy_.backing ? policy_.backing(repository, tag) : Backing();
}

bool Catalog::allows_sparse_indexes(const Repository& repository) const {
  return policy_.sparse_indexes && policy_.sparse_indexes(repository);
}

QuotaPort* Catalog::quota_of(const Repository& repository) const {
  return policy_.quotas != nullptr && policy_.quotas->covers(repository) ? policy_.quotas : nullptr;
}

state::TagTasks Catalog::tasks_of(const Repository& repository, const std::vector<TagName>& pushed) const {
  const auto is_written_back = [&](const std::optional<TagName>& name) { return backing(repository, name).writes; };
  state::TagTasks tasks;
  tasks.write_back = pushed.empty() ? is_written_back(std::nullopt) : std::ranges::any_of(pushed, is_written_back);
  return tasks;
}

std::vector<std::string> Catalog::remotes_of(const Change& change) const {
  return policy_.remotes ? policy_.remotes(change) : std::vector<std::string>();
}

bool Catalog::has_backends() const { return importer_ && importer_->has_backends(); }

bool Catalog::has_upstream(const Repository& repository) const {
  return importer_ && importer_->has_upstream(repository);
}

Result<> Catalog::check_writable(const Repository& repository) const {
  return importer_ ? importer_->check_writable(repository) : Result<>();
}

}  // namespace kraken::catalog
