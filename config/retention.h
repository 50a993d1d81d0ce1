#pragma once
// `retention` and `protect`: which tags and manifests go by themselves, and which never do. A rule that cannot be read
// keeps the process from starting: it would delete the wrong things, or protect nothing. Threads: plain values.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "config/fields_fwd.h"
#include "src/base/clock.h"
#include "src/base/error.h"

namespace kraken::config {

/// Of the tags that a rule matches in one repository. Each that is set keeps some; what none keeps goes.
struct Keep {
  std::uint32_t newest = 0;  // so many, by their last push
  Duration pushed_within{};
  Duration pulled_within{};  // a push counts as a pull
  friend bool operator==(const Keep&, const Keep&) = default;
};

struct TagRule {
  std::string match;  // a regular expression for the whole tag
  Keep keep;
  friend bool operator==(const TagRule&, const TagRule&) = default;
};

struct RetentionRule {
  std::vector<std::string> repositories;  // patterns as RepositoryPattern has them
  std::vector<TagRule> tags;              // the first that matches a tag decides
  std::optional<Duration> untagged;       // manifests that nothing names any more go after this time; none: never
  friend bool operator==(const RetentionRule&, const RetentionRule&) = default;
};

struct ProtectRule {
  std::vector<std::string> repositories;
  std::string tags;  // a regular expression for the whole tag
  bool from_overwrite = false;
  bool from_delete = false;
  friend bool operator==(const ProtectRule&, const ProtectRule&) = default;
};

/// Every rule has this key, also a rule of `access`.
Field repositories_field(std::vector<std::string>& patterns);

Fields fields(Keep& keep);
Fields fields(TagRule& rule);
Fields fields(RetentionRule& rule);
Fields fields(ProtectRule& rule);
Binding binding_of(std::vector<RetentionRule>& rules);
Binding binding_of(std::vector<ProtectRule>& rules);

}  // namespace kraken::config
