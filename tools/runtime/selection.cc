#include "tools/runtime/selection.h"

#include "config/registry_name.h"
#include "src/api/messages/names.h"
#include "src/base/json_fields.h"
#include "storage/backend/factory.h"

namespace kraken::tools::runtime {
namespace {

using Names = std::set<std::string>;

struct Choices {
  Names registries;
  Names own;  // have stood for the cluster, so the host's images may be named after them
  void fields(this auto& s, auto each) { KR_REQUIRED(own, registries) }
};

Result<api::MirroredRegistries> parse_list(const Result<std::string>& text) {
  if (!text && text.error().code != Code::kNotFound)
    return fail(Code::kUnavailable, "cannot get the cluster's registries: {}", text.error().detail);
  if (auto list = parse_message<api::MirroredRegistries>(text.value_or(""))) return list;
  return fail(Code::kUnavailable,
              "the agent returned no list of registries; check that neither it nor its servers are Uber Kraken's");
}

Result<Choices> read_choices(const HostFiles& files) {
  KR_TRY(const Content text, files.read_choices());
  if (!text) return Choices();
  if (auto choices = parse_message<Choices>(*text)) return choices;
  return fail(Code::kCorrupt,
              "the saved list of registries is invalid; run `kraken runtime remove`, then configure again");
}

}  // namespace

Result<Selection> select_registries(const HostFiles& files, std::uint16_t port, const Result<std::string>& listed,
                                    Names chosen, bool adds_cluster_list) {
  KR_TRY(const api::MirroredRegistries cluster, parse_list(listed));
  KR_TRY(const Choices before, read_choices(files));
  if (chosen.empty()) chosen = before.registries;
  if (chosen.empty() && cluster.registries.empty()) chosen = {kDockerHub};
  if (chosen.erase("_default") > 0) chosen.insert(config::kEveryRegistry);

  Selection selection;
  Mirror& mirror = selection.mirror;
  mirror = {.port = port, .registries = chosen, .own = cluster.names};
  if (adds_cluster_list) mirror.registries.insert(cluster.registries.begin(), cluster.registries.end());
  mirror.is_for_all = mirror.registries.erase(config::kEveryRegistry) > 0;
  if (mirror.is_for_all) {
    mirror.registries.insert(cluster.upstreams.begin(), cluster.upstreams.end());
    if (cluster.registries.empty()) mirror.registries.insert(cluster.names.begin(), cluster.names.end());
  }
  if (!cluster.rejects_unknown) mirror.own.insert(before.own.begin(), before.own.end());
  for (const std::string& upstream : cluster.upstreams) mirror.own.erase(upstream);

  Choices after;
  for (const std::string& name : chosen)
    if (!cluster.registries.contains(name)) after.registries.insert(name);  // the others follow the cluster's list
  for (const std::string& name : mirror.registries) {
    KR_CHECK(config::check_registry_name(name));
    const std::string host = backend::canonical_host(name);
    if (mirror.is_own(host)) after.own.insert(host);
    if (cluster.names.contains(host) || cluster.upstreams.contains(host)) continue;
    selection.notes.push_back(fmt::format("{} is in neither registry.names nor registry.mirrors of the nodes, so {}",
                                          name,
                                          mirror.is_own(host) ? "the cluster's own images keep answering for it"
                                                              : "the agent serves none of its images"));
  }
  selection.choices = message_text(after, 2) + "\n";
  return selection;
}

}  // namespace kraken::tools::runtime
