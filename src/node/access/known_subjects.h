#pragma once
// Whom a name that an administrator has typed stands for, so that no command reports success about nobody.
//
// The cluster knows a subject that has a password, a robot token or an enrollment, that a rule or group names, or that
// a node has seen since it started. Threads: any loop.

#include "src/api/teams.h"
#include "src/node/access/gate.h"
#include "src/node/metadata/client.h"
#include "src/node/peers/nodes.h"

namespace kraken::access {

/// Where the cluster knows subjects from. All outlive the task.
struct SubjectRecords {
  metadata::Client& metadata;
  Gate& gate;
  const peers::Nodes& nodes;
};

/// kInvalidArgument if nobody can be, or be in, this subject of a rule or member of a group.
Result<> check_subject(std::string_view subject, const std::vector<config::Issuer>& issuers);

/// The subjects that `name` may stand for, escaped. NAME and user:NAME may be the cluster's own user, which comes
/// first, or the user of any issuer. kInvalidArgument if there is none, and for a group or a pattern.
Result<api::Names> subjects_named(std::string_view name, const std::vector<config::Issuer>& issuers);
/// The one of `subjects` that `name` means: the only one, or the one that it spells out. REQUIRES: there is one.
Result<std::string> only_subject(std::string_view name, const api::Names& subjects);

/// The known subjects of that name. kNotFound if there is none; kUnavailable if an unreachable node may know one.
net::Task<api::Names> find_subjects(SubjectRecords records, std::string name);
/// Fails likewise unless the cluster knows `name`, which is ROLE/LABEL.
net::Task<> find_certificate_holder(SubjectRecords records, std::string name);

api::SeenSubjects seen_here(const Gate& gate, const api::Permissions::Subjects& request);

}  // namespace kraken::access
