#pragma once
// What `kraken doctor` looks at. Everything here reads alone, waits a few seconds at most, and works for a user who may
// not read what the service may: what could not be looked at is said, and is never good.
//
// Threads: main's alone.

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.h"
#include "src/api/messages/status.h"
#include "src/base/error.h"
#include "src/base/file.h"
#include "src/base/human.h"
#include "src/net/own_address.h"
#include "tools/client/target.h"

namespace kraken::doctor {

struct Finding {
  enum class Kind : std::uint8_t { kGood, kNote, kBad };
  Kind kind = Kind::kGood;
  std::string what;       // the key of the configuration, where there is one
  std::string text;       // of what is not good: a sentence that ends with what to do, unless `next` says it
  std::string id = {};    // of the check; empty: the usual one for `what`
  std::string next = {};  // a command
  bool is_skipped = false;
};

class Findings {
 public:
  void add(Finding finding);
  void good(std::string what, std::string text) { add({Finding::Kind::kGood, std::move(what), std::move(text)}); }
  void note(std::string what, std::string text) { add({Finding::Kind::kNote, std::move(what), std::move(text)}); }
  void bad(std::string what, std::string text) { add({Finding::Kind::kBad, std::move(what), std::move(text)}); }
  void skipped(std::string what, const std::string& why);
  const std::vector<Finding>& all() const { return all_; }

 private:
  std::vector<Finding> all_;
};

using client::Target;

/// How the checks reach running processes.
class Remote {
 public:
  virtual ~Remote() = default;
  virtual Result<> accepts(const Target& target, Duration timeout) = 0;
  virtual Result<std::string> get(const std::string& host, std::uint16_t port, const std::string& path,
                                  Duration timeout) = 0;
  virtual Result<health::NodeStatus> node_status(const Target& node, Duration timeout) = 0;
  virtual Result<health::ClusterStatus> status(const Target& node, Duration timeout) = 0;
};

const char* kind_word(Finding::Kind kind);
/// One line each, and a summary.
std::string format_findings(const Findings& findings);

/// `host`: where the node is asked, if not where the configuration says.
void examine(Remote& remote, const config::NodeConfig& config, const std::string& host, Findings& findings);
/// `root`: where the container runtimes' files are found.
void examine(Remote& remote, const config::AgentConfig& config, const std::filesystem::path& root, Findings& findings);

Result<std::string> agent_metrics(Remote& remote, const config::AgentConfig& config);
/// `port`: the agent's registry port.
void check_runtimes(Remote& remote, const std::filesystem::path& root, std::uint16_t port, Findings& findings);
/// Whether containerd has pulled while the agent with these metrics served nothing.
void check_bypass(const std::filesystem::path& root, const std::string& metrics, Findings& findings);

// For both.

/// The folder, or the nearest one above it that is there and that this user may look at.
std::filesystem::path visible(std::filesystem::path path);

/// Whether the process can write there.
void check_folder(const std::string& key, const std::string& path, Findings& findings);

struct Room {
  std::string key;  // of the folder
  std::string path;
  Result<file::DiskSpace> space;  // of its disk
  std::uint64_t needed = 0;       // has to be free for the process to take everything
  std::string_view reserve;       // the key that says so
};
void check_room(const Room& room, Findings& findings);

/// Of all series of that name in a /metrics response; none if there are none.
std::optional<double> metric_sum(const std::string& metrics, std::string_view name);

/// The limits and the build of the process with these metrics; without any, this user's limits.
void check_process(const std::string& metrics, Findings& findings);

/// The files of `tls`, as a process of this role would read them.
void check_certificates(const config::Tls& tls, const std::string& role, Findings& findings);

struct Bind {
  std::string key;  // of the host in the configuration
  net::OwnAddressOptions addresses;
  std::vector<std::string> others;   // hosts of the configuration that are not this one
  std::vector<std::uint16_t> ports;  // 0: none
  bool running = false;              // then the ports are taken by the process itself
  std::string_view who;              // dials it from elsewhere
};
/// What the ports bind, whether it can be reached from elsewhere, and whether the ports are free.
void check_addresses(const Bind& bind, Findings& findings);

}  // namespace kraken::doctor
