// kraken swarm ls|watch|record|replay: what an agent fetches and gives, from whom, and what it waits for.

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <fstream>
#include <thread>

#include "src/api/messages/swarm.h"
#include "src/base/json_fields.h"
#include "tools/asked.h"
#include "tools/command.h"
#include "tools/output.h"

namespace kraken::tools {
namespace {

using Rows = std::vector<std::vector<std::string>>;
using Seconds = std::chrono::duration<double>;

struct Words {
  std::string host;
  std::string file;
  double every = 1;
  std::uint32_t count = 0;  // of looks; 0: until it is interrupted
  double speed = 1;
  bool peers = false;
};

std::string percent(double part, double whole) {
  return whole > 0 ? fmt::format("{:.0f} %", std::floor(100 * part / whole)) : "";
}

/// Shows one look after the other; rates are those since the one before.
class Screen {
 public:
  Screen(bool with_peers, bool redraws) : with_peers_(with_peers), redraws_(redraws && ::isatty(STDOUT_FILENO) != 0) {}

  void show(const agent::SwarmSample& look, double time) {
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
    if (redraws_) clear_screen();
    fmt::print("{}", rows.size() > 1 ? format_table(rows) : "This agent has no active torrents\n");
    if (with_peers_ && neighbours.size() > 1) fmt::print("\n{}", format_table(neighbours));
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
            torrent.repository,
            human_bytes(bytes),
            percent(here, bytes),
            rate > 0 ? human_bytes(rate) + "/s" : "",
            rate > 0 && here < bytes ? human_duration((bytes - here) / rate) : "",
            percent(from_peers, from_peers + static_cast<double>(torrent.bytes_from_origins)),
            human_bytes(static_cast<double>(torrent.bytes_given)),
            std::to_string(torrent.neighbours.size()),
            torrent.waits_for};
  }

  const bool with_peers_;
  const bool redraws_;
  std::map<std::string, double> here_;  // bytes by digest, at `time_`
  double time_ = 0;
};

int watch(const Words& words, Output output) {
  Caller caller(net::Servers::kNamedOrAgents);
  const auto target = find_asked(caller, words.host, Asked::kOwnAgent);
  if (!target) return refused(target.error());
  Screen screen(words.peers, words.count != 1);
  const MonotonicTime began = system_clock().monotonic();
  for (std::uint32_t looks = 1;; ++looks) {
    const auto text = caller.get(target->host, target->port, "/x/swarm");
    if (!text) return report(text.error(), "swarm");
    auto look = parse_message<agent::SwarmSample>(*text);
    if (!look)
      return report(Error{Code::kProtocol, "the server is not a kraken agent; check the address and port in --host"});
    const double seconds = look->seconds.emplace(Seconds(system_clock().monotonic() - began).count());
    if (output == Output::kJson) {
      fmt::print("{}\n", message_text(*look));
    } else {
      screen.show(*look, seconds);
    }
    if (std::fflush(stdout) != 0) return report(Error{Code::kIo, "cannot write to standard output"}, "swarm");
    if (looks == words.count) return kExitOk;
    std::this_thread::sleep_for(Seconds(words.every));
  }
}

int replay(const Words& words) {
  std::ifstream file(words.file);
  if (!file) return report(Error{Code::kIo, "cannot read the file"}, words.file);
  Screen screen(words.peers, true);
  const auto began = std::chrono::steady_clock::now();
  std::string line;
  for (std::size_t number = 1; std::getline(file, line); ++number) {
    if (line.find_first_not_of(" \r") == std::string::npos) continue;
    const auto look = parse_message<agent::SwarmSample>(line);
    const auto seconds = look ? look->seconds : std::nullopt;
    if (!seconds)
      return report(Error{Code::kInvalidArgument, "invalid swarm data; expected the output of `kraken swarm record`"},
                    fmt::format("{}, line {}", words.file, number));
    std::this_thread::sleep_until(began + Seconds(*seconds / words.speed));
    screen.show(*look, *seconds);
    std::fflush(stdout);
  }
  return kExitOk;
}

}  // namespace

void add_swarm(CLI::App& app, Invocation& invocation) {
  CLI::App* swarm = add_command(app, "swarm", "Show an agent's peer-to-peer transfers", kMonitorGroup);
  swarm->require_subcommand(1);
  const auto words = std::make_shared<Words>();
  const auto add = [&](const std::string& name, const std::string& help, const std::string& example,
                       std::function<int()> run) {
    CLI::App* command = add_command(*swarm, name, help);
    command->footer(fmt::format("Examples:\n  kraken swarm {} {}", name, example));
    command->callback([&invocation, run = std::move(run)] { invocation.run = run; });
    return command;
  };
  CLI::App* list = add("ls", "List the agent's torrents", "--peers", [&invocation, words] {
    words->count = 1;
    return watch(*words, invocation.output);
  });
  CLI::App* live = add("watch", "Watch transfers live, with rates and time remaining", "--every 0.5",
                       [&invocation, words] { return watch(*words, invocation.output); });
  CLI::App* record = add("record", "Record transfers as one JSON line per sample", "--count 60 > pull.jsonl",
                         [words] { return watch(*words, Output::kJson); });
  CLI::App* again = add("replay", "Replay a recording", "pull.jsonl --speed 4", [words] { return replay(*words); });
  for (CLI::App* command : {list, live, record})
    add_host_option(*command, words->host, "Connect to this agent (HOST[:API_PORT])");
  for (CLI::App* command : {list, live, again})
    command->add_flag("--peers", words->peers, "Show each peer's progress and bytes transferred");
  for (CLI::App* command : {list, live}) add_output_option(*command, invocation);
  for (CLI::App* command : {live, record}) {
    command->add_option("--every", words->every, "Set the interval between samples, in seconds")
        ->check(CLI::Range(0.05, 3600.0))
        ->capture_default_str();
    command->add_option("--count", words->count, "Exit after this many samples");
  }
  again->add_option("file", words->file, "File written by `kraken swarm record`")->required()->check(CLI::ExistingFile);
  again->add_option("--speed", words->speed, "Multiply the playback speed by this factor")
      ->check(CLI::Range(0.01, 1000.0))
      ->capture_default_str();
}

}  // namespace kraken::tools
