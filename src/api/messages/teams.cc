#include "src/api/messages/teams.h"

#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(access::Robot, teams::Applied, teams::RobotList, teams::NameList, teams::Block, teams::Blocks,
            teams::Whereabouts, teams::UsageReport, teams::CancelledUploads, teams::CachedFrom)

void teams::Usage::add(const Usage& other) {
  for (const auto count : {&Usage::stored_bytes, &Usage::manifests, &Usage::unreferenced_bytes, &Usage::uploads,
                           &Usage::upload_bytes, &Usage::pushes, &Usage::pushed_bytes, &Usage::upstream_requests,
                           &Usage::cached_manifests, &Usage::cached_bytes_at_least})
    this->*count += other.*count;
}

}  // namespace kraken
