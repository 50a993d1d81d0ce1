#include "src/api/messages/unpack.h"

#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(unpack::Task, unpack::Report)

}  // namespace kraken
