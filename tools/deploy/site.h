#pragma once
// A deployment's variables, validated. examples/distributed/.env.template describes them.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tools/deploy/env_file.h"

namespace kraken::tools::deploy {

struct SiteSources {
  std::vector<std::string> files;  // the first wins
  Environment environment;         // wins over files
  std::vector<std::string> nodes;  // these two win over both, unless empty
  std::vector<std::string> agents;
};

struct Site {
  std::map<std::string, std::string> nodes;  // label to host
  std::string own_label;                     // from NODE_ID: deploy only this node
  std::vector<std::string> agents;
  std::vector<std::string> warnings;
  std::map<std::string, std::string> values;                          // every known variable, with defaults
  std::map<std::string, std::map<std::string, std::string>> secrets;  // by role: the variables that its settings use

  const std::string& text(const std::string& name) const { return values.at(name); }
  bool flag(const std::string& name) const;
  std::uint16_t number(const std::string& name) const;
  std::vector<std::string> list(const std::string& name) const;
  /// By the first pattern in ZONES that matches; else "".
  std::string zone_of(const std::string& host) const;
};

/// kInvalidArgument has a line for each invalid variable. Blocks.
Result<Site> read_site(const SiteSources& sources);

}  // namespace kraken::tools::deploy
