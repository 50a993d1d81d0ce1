#include "src/api/messages/preheat.h"

#include "src/base/json_fields.h"

namespace kraken {

preheat::AgedProgress::Pair preheat::AgedProgress::wire() const {
  return {json_fields::encode(age_ms), json_fields::encode(progress)};
}

Result<preheat::AgedProgress> preheat::AgedProgress::from_wire(const Pair& pair) try {
  AgedProgress aged;
  json_fields::decode(pair[0], aged.age_ms);
  json_fields::decode(pair[1], aged.progress);
  return aged;
} catch (const std::exception& error) {
  return fail(Code::kProtocol, "{}", error.what());
}

KR_MESSAGES(preheat::Report, preheat::Work, preheat::NodeAgents, preheat::NodeProgress)

}  // namespace kraken
