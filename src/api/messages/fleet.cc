#include "src/api/messages/fleet.h"

#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(admin::Fleet, api::AgentAddresses)

}  // namespace kraken
