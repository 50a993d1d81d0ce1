#include "src/api/messages/heartbeat.h"

#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(api::Heartbeat, api::HeartbeatReply, AgentPolicy)

}  // namespace kraken
