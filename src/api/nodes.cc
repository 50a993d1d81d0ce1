#include "src/api/nodes.h"

#include "src/api/messages/peer_context.h"
#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(BackendPause, api::PeerContext)

}  // namespace kraken
