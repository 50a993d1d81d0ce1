#include "src/api/messages/join.h"

#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(api::Authority, api::AgentJoin, api::AgentCertificate, api::NodeJoin, api::NodeKeys, api::NewJoinToken,
            api::AddedJoinToken, api::JoinTokenList)

}  // namespace kraken
