// The end of the pause of deletion that the raise from version 1 begins.

#include "src/node/metadata/client.h"
#include "src/node/migrations/migrations.h"

namespace kraken::migrations {

net::Task<> resume_deletion(metadata::Client& client, const metadata::SettingsFollower& followed) {
  KR_CO_CHECK(co_await client.settings().erase(metadata::kDeletionPaused.of()));
  co_return co_await followed.catch_up(client.settings(), metadata::kDeletionPaused.of());
}

}  // namespace kraken::migrations
