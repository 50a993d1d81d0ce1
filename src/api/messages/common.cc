#include "src/api/messages/common.h"

#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(api::CacheStatus, api::Dropped, api::Pinned, api::RepositoryList, api::Tag, api::TagList, api::RemovedTag,
            api::TagHistory, api::UntaggedList, api::RepositorySize, api::StoredName, api::RepositoryContent,
            api::DeletedTags, api::Undeleted, api::Directory, api::Explanation, api::Saved, api::SeenSubjects,
            api::Revocations, api::PreheatRequest, api::PreheatJob, api::PreheatJobs)

}  // namespace kraken
