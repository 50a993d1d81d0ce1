#include "src/api/messages/policy.h"

#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(policy::ApplyRequest, policy::ApplyResult, policy::Export, policy::Secrets)

}  // namespace kraken
