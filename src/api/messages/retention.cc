#include "src/api/messages/retention.h"

#include "src/base/json_fields.h"

namespace kraken {

KR_MESSAGES(tasks::StoredRetention, tasks::StoredRetentions)

config::RetentionRule tasks::StoredRetention::rule() const {
  using std::chrono::seconds;
  config::RetentionRule out{.repositories = {repositories}, .tags = {}, .untagged = std::nullopt};
  if (!tags.empty())
    out.tags.push_back(
        {tags, {static_cast<std::uint32_t>(newest), seconds(pushed_within_s), seconds(pulled_within_s)}});
  if (untagged_s > 0) out.untagged = seconds(untagged_s);
  return out;
}

}  // namespace kraken
