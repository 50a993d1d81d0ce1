#pragma once
// From YAML to a checked configuration. One file a process; `extends: other.yaml` (relative to the file that says it,
// cycles refused) puts another underneath; maps merge, lists and scalars replace; a secrets file goes on top, then the
// `overrides` of the command line. In any scalar ${NAME} is the environment's NAME (an error if it is unset or empty) and
// ${NAME:-text} has a default; $${ is a literal ${. A setting is either understood or an error.
// Errors: kInvalidArgument, one sentence that names the key's path, file and line, and what to do; kNotFound for a file.
// Threads: any; may block (reads files).

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config/config.h"
#include "config/host.h"
#include "src/base/error.h"

namespace kraken::config {

struct LoadOptions {
  std::filesystem::path file;
  std::optional<std::filesystem::path> secrets;
  std::vector<std::pair<std::string, std::string>> overrides;  // key path -> literal text; for a list, each is one item
  std::function<std::optional<std::string>(const std::string&)> environment;  // empty: the process's own
  bool again = false;  // for a running process: what cannot be read twice, or is empty while it is written, is refused
  bool only_addresses = false;  // for a client that wants to reach this host's process: errors in other settings are passed over
};

template <class C>
struct Loaded {
  C config;
  std::vector<std::string> warnings;  // Uber Kraken's keys that have no effect here
  bool is_empty = false;              // no file says anything
};

Result<Loaded<NodeConfig>> load_node(const LoadOptions& options);
Result<Loaded<AgentConfig>> load_agent(const LoadOptions& options);

/// Checks that span several keys; load_* has run them.
Result<> check(const NodeConfig& config);
Result<> check(const AgentConfig& config);

/// What a process that runs by one configuration does with another: the options that `reloads` says are taken over into
/// `running`; the other differences wait for the next start. Paths of keys.
struct Reloaded {
  std::vector<std::string> changed;
  std::vector<std::string> at_next_start;
  /// Whether something below that section changed.
  bool has_changed(std::string_view section) const;
};
Reloaded take_reloaded(NodeConfig& running, const NodeConfig& loaded);
Reloaded take_reloaded(AgentConfig& running, const AgentConfig& loaded);

struct Member {
  std::string label;
  std::string host;
  std::uint32_t weight = 100;
  friend bool operator==(const Member&, const Member&) = default;
};

/// The cluster's nodes, in order of label: the hashstate's, else those of cluster.static (label "host:port" and weight
/// 100, as stock has it), else this node alone.
Result<std::vector<Member>> members(const NodeConfig& config);

/// This node's own label: node.label, else the one member whose host is node.host, else the hostname, else one of the
/// machine's addresses; of names the same one goes before one that is shorter or longer by its domain. None or two is an
/// error that says which key to set.
Result<std::string> own_label(const NodeConfig& config, const HostIdentity& identity);

/// The YAML of a whole configuration, defaults included, in the table's order; secrets are shown as "***".
std::string print(const NodeConfig& config);
std::string print(const AgentConfig& config);

/// docs/reference/config.md.
std::string reference_page();
/// JSON schema (draft 2020-12) of a node's or an agent's file.
std::string node_schema();
std::string agent_schema();
/// The same of a document for `kraken apply`.
std::string document_schema();

}  // namespace kraken::config
