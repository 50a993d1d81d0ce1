// kraken config zone: the chart's init container.

#include <CLI/CLI.hpp>

#include "src/base/file.h"
#include "tools/command.h"
#include "tools/run/kubernetes.h"

namespace kraken::tools {
namespace {

struct ZoneArguments {
  std::string node;
  std::string label = "topology.kubernetes.io/zone";
  std::string out;
};

int write_zone(const ZoneArguments& arguments) {
  const auto zone = node_label(arguments.node, arguments.label);
  if (!zone) fmt::print(stderr, "kraken: warning: running without a zone: {}\n", zone.error().detail);
  const auto written = file::replace(arguments.out, zone.value_or(""));
  return written ? kExitOk : report(written.error());
}

}  // namespace

void add_config_zone(CLI::App& config, Invocation& invocation) {
  auto arguments = std::make_shared<ZoneArguments>();
  CLI::App* command = add_command(config, "zone", "Write a Kubernetes worker's zone to a file for --zone-file");
  command->add_option("--kubernetes-node", arguments->node, "Read this Node object")->required();
  command->add_option("--label", arguments->label, "Take the zone from this label")->capture_default_str();
  command->add_option("--out", arguments->out, "Write to this file")->type_name("FILE")->required();
  command->footer(
      "Example:\n  kraken config zone --kubernetes-node worker1 --out /zone/name\n\n"
      "If the label cannot be read, it warns and writes an empty file, so that the pod still starts.");
  command->callback([&invocation, arguments] { invocation.run = [arguments] { return write_zone(*arguments); }; });
}

}  // namespace kraken::tools
