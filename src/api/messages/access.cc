#include "src/api/messages/access.h"

#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(api::AccessReview, api::AccessVerdict, access::SecretReview, access::SecretVerdict)

}  // namespace kraken
