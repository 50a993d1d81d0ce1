// kraken swarm ls|watch|record|replay: what an agent fetches and gives, from whom, and what it waits for.

#include <fstream>
#include <thread>

#include "src/api/messages/swarm.h"
#include "src/api/uber.h"
#include "src/base/text.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

using Seconds = std::chrono::duration<double>;

struct SwarmArguments {
  std::string host;
  Seconds every{1};
  std::uint32_t count = 0;  // Zero takes samples until the command is interrupted.
  bool peers = false;

  void declare_agent(Options& options) { options.host(host, "Connect to this agent (HOST[:API_PORT])"); }
  void declare_peers(Options& options) {
    options.add("--peers", peers, "Show each peer's progress and bytes transferred");
  }
  void declare_samples(Options& options) {
    options.add("--every", every, "Set the interval between samples, in seconds").range(0.05, 3600.0).shows_default();
    options.add("--count", count, "Exit after this many samples");
  }
};

struct ListSwarmArguments : SwarmArguments {
  void declare(Options& options) {
    declare_agent(options);
    declare_peers(options);
    options.output();
  }
};

struct WatchSwarmArguments : ListSwarmArguments {
  void declare(Options& options) {
    ListSwarmArguments::declare(options);
    declare_samples(options);
  }
};

struct RecordSwarmArguments : SwarmArguments {
  void declare(Options& options) {
    declare_agent(options);
    declare_samples(options);
  }
};

struct ReplaySwarmArguments : SwarmArguments {
  std::string file;
  double speed = 1;

  void declare(Options& options) {
    declare_peers(options);
    options
        .add("file", file, {.name = "TEXT", .meaning = arg::Meaning::kExistingFile},
             "File written by `kraken swarm record`")
        .required();
    options.add("--speed", speed, "Multiply the playback speed by this factor").range(0.01, 1000.0).shows_default();
  }
};

std::string percent(double part, double whole) {
  return whole > 0 ? fmt::format("{:.0f} %", std::floor(100 * part / whole)) : "";
}

/// Turns one sample after the other into text. The rates are those since the sample before.
class Screen {
 public:
  explicit Screen(bool with_peers) : with_peers_(with_peers) {}

  std::string text_of(const agent::SwarmSample& look, double time) {
    Rows rows{
        {"blob", "repository", "size", "progress", "rate", "eta", "from peers", "uploaded", "peers", "waiting for"}};
    Rows neighbours{{"blob", "peer", "progress", "received", "sent"}};
    std::map<std::string, double> here;
    for (const agent::SwarmTorrent& torrent : look.torrents) {
      rows.push_back(row_of(torrent, time - time_));
      here[torrent.digest] = static_cast<double>(torrent.bytes_here);
      for (const agent::SwarmPeer& peer : torrent.neighbours)
        neighbours.push_back({rows.back().front(), peer.ip + (peer.origin ? " (node)" : ""), percent(peer.share, 1),
                              human_bytes(static_cast<double>(peer.bytes_from)),
                              human_bytes(static_cast<double>(peer.bytes_to))});
    }
    here_ = std::move(here);
    time_ = time;
    std::string text = rows.size() > 1 ? format_table(rows) : "This agent has no active torrents\n";
    if (with_peers_ && neighbours.size() > 1) text += "\n" + format_table(neighbours);
    return text;
  }

 private:
  std::vector<std::string> row_of(const agent::SwarmTorrent& torrent, double seconds) const {
    constexpr std::size_t kNameLength = 19;
    const std::string digest = torrent.digest;
    const auto bytes = static_cast<double>(torrent.bytes);
    const auto here = static_cast<double>(torrent.bytes_here);
    const auto from_peers = static_cast<double>(torrent.bytes_from_peers);
    const auto before = here_.find(digest);
    const double rate = before != here_.end() && seconds > 0 ? (here - before->second) / seconds : 0;
    return {digest.substr(0, kNameLength),
            pod_name(torrent.repository),
            human_bytes(bytes),
            percent(here, bytes),
            rate > 0 ? human_bytes(rate) + "/s" : "",
            rate > 0 && here < bytes ? human_duration((bytes - here) / rate) : "",
            percent(from_peers, from_peers + static_cast<double>(torrent.bytes_from_origins)),
            human_bytes(static_cast<double>(torrent.bytes_given)),
            std::to_string(torrent.neighbours.size()),
            quote_node(torrent.waits_for)};
  }

  const bool with_peers_;
  std::map<std::string, double> here_;  // bytes by digest, at `time_`
  double time_ = 0;
};

/// Passes each sample to `each`, with its time.
Outcome sample_swarm(const SwarmArguments& arguments, const std::function<void(const agent::SwarmSample&)>& each) {
  Caller caller(net::Servers::kNamedOrAgents);
  const auto target = find_asked(caller, arguments.host, ServerKind::kOwnAgent);
  if (!target) return refused(target.error());

  const MonotonicTime began = system_clock().monotonic();
  for (std::uint32_t looks = 1;; ++looks) {
    auto look = call_process(caller, *target, api::kAgentApi.swarm({}), std::chrono::seconds(10));
    if (!look && look.error().code != Code::kProtocol) return failure(look.error(), "swarm");
    if (!look)
      return failure(Error{Code::kProtocol, "the server is not a kraken agent; check the address and port in --host"});
    look->seconds = Seconds(system_clock().monotonic() - began).count();
    each(*look);
    if (std::fflush(stdout) != 0) return failure(Error{Code::kIo, "cannot write to standard output"}, "swarm");
    if (looks == arguments.count) return kExitOk;
    std::this_thread::sleep_for(arguments.every);
  }
}

Outcome watch_swarm(const SwarmArguments& arguments, Printer& out) {
  Screen screen(arguments.peers);
  return sample_swarm(arguments, [&](const agent::SwarmSample& look) {
    const Value shown{screen.text_of(look, *look.seconds), message_text(look)};
    return arguments.count == 1 ? out.emit(shown) : out.redraw(shown);
  });
}

Outcome list_swarm(SwarmArguments arguments, Printer& out) {
  arguments.count = 1;
  return watch_swarm(arguments, out);
}

Outcome record_swarm(const SwarmArguments& arguments, Printer& out) {
  return sample_swarm(arguments, [&](const agent::SwarmSample& look) { out.print("{}\n", message_text(look)); });
}

Outcome replay_swarm(const ReplaySwarmArguments& arguments, Printer& out) {
  std::ifstream file(arguments.file);
  if (!file) return failure(Error{Code::kIo, "cannot read the file"}, arguments.file);
  Screen screen(arguments.peers);
  const auto began = std::chrono::steady_clock::now();
  std::string line;
  for (std::size_t number = 1; std::getline(file, line); ++number) {
    if (trim(line, " \r").empty()) continue;
    const auto look = parse_message<agent::SwarmSample>(line);
    const auto seconds = look ? look->seconds : std::nullopt;
    if (!seconds)
      return failure(Error{Code::kInvalidArgument, "invalid swarm data; expected the output of `kraken swarm record`"},
                     fmt::format("{}, line {}", arguments.file, number));
    std::this_thread::sleep_until(began + Seconds(*seconds / arguments.speed));
    out.redraw({screen.text_of(*look, *seconds)});
    std::fflush(stdout);
  }
  return kExitOk;
}

}  // namespace

Commands swarm_commands() {
  return {
      command_group("swarm", "Show an agent's peer-to-peer transfers"),
      command<list_swarm, ListSwarmArguments>("swarm ls", "List the agent's torrents",
                                              "Examples:\n  kraken swarm ls --peers"),
      command<watch_swarm, WatchSwarmArguments>("swarm watch", "Watch transfers live, with rates and time remaining",
                                                "Examples:\n  kraken swarm watch --every 0.5"),
      command<record_swarm, RecordSwarmArguments>("swarm record", "Record transfers as one JSON line per sample",
                                                  "Examples:\n  kraken swarm record --count 60 > pull.jsonl"),
      command<replay_swarm, ReplaySwarmArguments>("swarm replay", "Replay a recording",
                                                  "Examples:\n  kraken swarm replay pull.jsonl --speed 4")};
}

}  // namespace kraken::tools
