// kraken config zone: the chart's init container.

#include "src/base/file.h"
#include "tools/command.h"
#include "tools/run/kubernetes.h"

namespace kraken::tools {
namespace {

struct ZoneArguments {
  std::string node;
  std::string label = "topology.kubernetes.io/zone";
  std::string out;

  void declare(Options& options) {
    options.add("--kubernetes-node", node, arg::text("NAME"), "Read this Node object").required();
    options.add("--label", label, arg::text("LABEL"), "Take the zone from this label").shows_default();
    options.add("--out", out, arg::kFile, "Write to this file").required();
  }
};

Outcome write_zone(const ZoneArguments& arguments) {
  const auto zone = node_label(arguments.node, arguments.label);
  if (!zone) fmt::print(stderr, "kraken: warning: running without a zone: {}\n", zone.error().detail);
  return outcome_of(file::replace(arguments.out, zone.value_or("")));
}

}  // namespace

Commands zone_commands() {
  return {command<write_zone, ZoneArguments>(
      "config zone", "Write a Kubernetes worker's zone to a file for --zone-file",
      "Example:\n  kraken config zone --kubernetes-node worker1 --out /zone/name\n\n"
      "If the label cannot be read, it warns and writes an empty file, so that the pod still starts.")};
}

}  // namespace kraken::tools
