#include "src/agent/names/aliases.h"

namespace kraken::agent {

net::Task<Digest> Aliases::find(DigestName name) {
  if (const auto digest = name.sha256()) co_return *digest;
  KR_CO_TRY(const QualifiedTag entry, QualifiedTag::parse(name.str()));
  if (const auto known = memory_->find(entry)) co_return known->digest;
  KR_CO_TRY(const Digest digest, co_await cluster_.content_of(std::move(name)));
  if (memory_->confirm(entry, digest)) pool_.post([memory = memory_] { memory->save(); });
  co_return digest;
}

}  // namespace kraken::agent
