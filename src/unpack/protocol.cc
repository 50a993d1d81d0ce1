#include "src/unpack/protocol.h"

#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(unpack::Task, unpack::Report)

}  // namespace kraken
