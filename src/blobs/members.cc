// Whose a blob is, for nodes that ask who comes (docs/guides/authorization.md): a digest is read only through a
// repository that has it.

#include "src/blobs/impl.h"
#include "src/blobs/proof.h"
#include "storage/backend/backends.h"

namespace kraken::blobs {

bool Service::members_only() const { return impl_->metadata_.members_only(); }

net::Task<std::vector<Repository>> Service::members(Digest digest) { return impl_->metadata_.get_members(digest); }

net::Task<bool> Service::claim(Repository repository, Digest digest) {
  return impl_->claim(std::move(repository), digest);
}

net::Task<bool> Service::Impl::claim(Repository repository, Digest digest) {
  KR_CO_TRY(const auto own, co_await metadata_.get_blob_in(repository, digest));
  if (own.readable()) co_return true;
  KR_CO_TRY(const auto found, co_await metadata_.get_blob(digest));
  if (!found.readable()) co_return false;
  const backend::Place* const place =
      options_.backends == nullptr ? nullptr : options_.backends->for_blobs(repository.str());
  if (place == nullptr) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
  KR_CO_CHECK(co_await prove(*place, repository, digest));
  KR_CO_CHECK(co_await metadata_.mount(std::move(repository), digest));
  co_return true;
}

net::Task<bool> Service::admit(std::string name, Digest digest) {
  if (!members_only()) co_return true;
  auto repository = Repository::parse(name);
  if (!repository) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
  // Who has it keeps it, so an old answer will do where it is yes.
  const auto known = co_await find_stale(digest, *repository);
  if (known) co_return true;
  if (known.error().code != Code::kNotFound || !is_backed(name)) co_return std::unexpected(known.error());
  co_return co_await claim(*std::move(repository), digest);
}

}  // namespace kraken::blobs
