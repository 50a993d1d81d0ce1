#include "tools/deploy/render.h"

#include <algorithm>
#include <set>
#include <sstream>

#include "config/load.h"
#include "config/yaml_merge.h"
#include "src/api/package.h"
#include "src/base/build_info.h"
#include "src/base/file.h"
#include "src/base/json_fields.h"
#include "src/base/shell_quote.h"
#include "src/core/artifact/single_file.h"
#include "src/net/tls_check.h"
#include "tools/client/target.h"
#include "tools/deploy/directories.h"
#include "tools/deploy/pki.h"
#include "tools/deploy/service_files.h"
#include "tools/deploy/systemd_env.h"

namespace kraken::tools::deploy {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using FileSet = std::map<std::string, std::string>;

// scripts/host.sh recognises generated files by the first words.
constexpr const char* kGeneratedHeader = "# Written by Kraken's deployment scripts, which overwrite changes.\n";

Result<std::string> read_input(const fs::path& path) { return file::read_all(path, 1 << 30); }

Result<> write_output(const fs::path& path, const std::string& content) {
  if (read_input(path) == content) return {};
  KR_CHECK(file::make_folders(path.parent_path()));
  return file::replace(path, content, 0600);
}

Result<> check_release(const std::string& release) {
  if (is_supported_release(release)) return {};
  return fail(Code::kInvalidArgument,
              "KRAKEN_VERSION names a release before 0.7.0, which cannot be deployed; unset it");
}

std::string host_of_endpoint(const std::string& endpoint) {
  const auto target = client::parse_target(endpoint, 0);
  return target ? target->host : endpoint;
}

/// Returns what a running node would not take from NODE_CONFIG. It reloads its mirrors.
std::string without_mirrors(const std::string& own) {
  json settings = json_or_null(config::yaml_as_json(own).value_or("null"));
  if (settings.is_null()) return own;
  if (settings.contains("registry") && settings.at("registry").is_object()) {
    settings.at("registry").erase("mirrors");
    if (settings.at("registry").empty()) settings.erase("registry");
  }
  return settings.empty() ? "" : settings.dump();
}

/// Nodes get the files of MIRROR_FILES in /etc/kraken/mirrors.
Result<> add_mirror_files(const fs::path& directory, FileSet& files) {
  std::error_code ec;
  for (const auto& entry : fs::directory_iterator(directory, ec)) {
    const std::string name = entry.path().filename();
    if (name.starts_with('.')) continue;
    if (name.find_first_of(" \t\r\n\\") != std::string::npos || !fs::is_regular_file(entry.path(), ec))
      return fail(Code::kInvalidArgument, "MIRROR_FILES: {} must be a file, without spaces or backslashes in its name",
                  entry.path().string());
    KR_TRY(files["mirrors/" + name], read_input(entry.path()));
  }
  if (ec) return fail(Code::kInvalidArgument, "MIRROR_FILES must be a directory that can be read: {}", ec.message());
  return {};
}

class Renderer {
 public:
  Renderer(const Site& site, const fs::path& out)
      : site_(site), out_(out), pki_(out / "pki"), variables_(site.secrets) {
    goal_.members = site.nodes;
    goal_.is_open = is_open();
    for (const auto& [label, host] : site.nodes) hosts_.push_back(host);
    if (!site.text("SSH_OPTS").empty()) goal_.ssh += " " + site.text("SSH_OPTS");
    if (!site.text("SSH_USER").empty()) goal_.ssh += " -l " + site.text("SSH_USER");
  }

  Result<Goal> run(const fs::path& packages) {
    if (!packages.empty()) KR_CHECK(add_package(packages));
    if (site_.flag("ENABLE_TLS")) KR_CHECK(add_pki());
    KR_CHECK(add_registries());
    for (const auto& [label, host] : site_.nodes)
      if (site_.own_label.empty() || site_.own_label == label) KR_CHECK(add_node(label, host));
    for (const std::string& host : site_.agents) KR_CHECK(add_agent(host));
    KR_CHECK(write_output(out_ / "nginx.conf", nginx_conf()));
    KR_CHECK(write_output(out_ / "site.sh", site_script()));
    KR_CHECK(write_output(out_ / "goal.json", json(json_fields::encode(goal_)).dump(2) + "\n"));
    return goal_;
  }

 private:
  bool is_open() const { return !site_.flag("ENABLE_AUTH"); }

  /// Picks the newest kraken_VERSION+gitTIME.COMMIT_ARCHITECTURE.deb whose version or commit is KRAKEN_VERSION.
  Result<> add_package(const fs::path& directory) {
    std::string wanted = site_.text("KRAKEN_VERSION");
    if (wanted.empty() || wanted == "latest") wanted = build_version();
    if (wanted.starts_with('v')) wanted.erase(0, 1);
    if (wanted.contains('.')) KR_CHECK(check_release(wanted));  // otherwise it is a commit
    fs::path best;
    std::error_code ec;
    for (const auto& entry : fs::directory_iterator(directory, ec)) {
      const std::string name = entry.path().filename();
      const bool matches = name.contains("_" + wanted + "_") || name.contains("_" + wanted + "+") ||
                           (wanted.size() >= 7 && name.contains("." + wanted + "_"));
      if (matches && name.starts_with("kraken_") && name.ends_with(".deb")) best = std::max(best, entry.path());
    }
    if (best.empty())
      return fail(Code::kNotFound,
                  "{} has no Debian package of version {}; run `make images`, or check KRAKEN_VERSION and PACKAGE_DIR",
                  directory.string(), wanted);
    const std::string name = best.stem().string().substr(std::string_view("kraken_").size());
    goal_.version = name.substr(0, name.rfind('_'));
    KR_CHECK(check_release(goal_.version));
    goal_.architecture = name.substr(name.rfind('_') + 1);
    KR_TRY(const std::string package, read_input(best));
    goal_.package = Digest::of(package).hex();

    const std::string manifest = artifact_manifest("application/vnd.debian.binary-package", package);
    const fs::path blobs = out_ / "package/blobs/sha256";
    fs::remove_all(blobs);
    for (const std::string& blob : {std::string(kEmptyConfig), manifest})
      KR_CHECK(write_output(blobs / Digest::of(blob).hex(), blob));
    for (const fs::path& link : {blobs / goal_.package, out_ / "kraken.deb"}) {
      fs::remove(link);
      fs::create_symlink(fs::absolute(best), link);
    }
    const json index{{"schemaVersion", 2},
                     {"manifests", json::array({descriptor_of(media_type::kOciManifest, manifest)})}};
    KR_CHECK(write_output(out_ / "package/oci-layout", R"({"imageLayoutVersion": "1.0.0"})"));
    return write_output(out_ / "package/index.json", index.dump());
  }

  Result<> add_pki() {
    if (!site_.own_label.empty() && site_.own_label != site_.nodes.begin()->first && !fs::exists(pki_ / "ca.crt"))
      return fail(Code::kNotFound, "all nodes need the same CA; copy state/pki from the first node");
    config::Tls company;
    company.server.cert.path = site_.text("CERT_PATH");
    company.server.key.path = site_.text("KEY_PATH");
    KR_CHECK(net::check_tls_files(company, "node"));
    KR_CHECK(ensure_pki(pki_));
    KR_TRY(const std::string ca, read_input(pki_ / "ca.crt"));
    goal_.ca = Digest::of(ca).hex();
    return {};
  }

  /// Images stay named after former nodes and load balancers, so the file `names` only grows.
  Result<> add_registries() {
    mirrors_ = site_.list("MIRROR_REGISTRIES");
    std::ranges::replace(mirrors_, "_default", "*");
    std::istringstream earlier(read_input(out_ / "names").value_or(""));
    for (std::string name; earlier >> name;)
      if (!std::ranges::contains(mirrors_, name)) names_.insert(name);
    for (const auto& current : {endpoints(hosts_, "LB_PROXY_PORT"), site_.list("CLUSTER_LB_PROXY")})
      names_.insert(current.begin(), current.end());
    KR_CHECK(write_output(out_ / "names", fmt::format("{}\n", fmt::join(names_, "\n"))));
    for (const std::string& name : site_.list("REGISTRY_NAMES")) names_.insert(name);
    // An open cluster answers only to the host names that it lists.
    for (const std::string& balancer : site_.list("CLUSTER_LB_TRACKER")) {
      const std::string host = host_of_endpoint(balancer);
      if (is_open() && !config::is_address(host) && !std::ranges::contains(names_, host, host_of_endpoint))
        names_.insert(balancer);
    }
    return {};
  }

  /// What the cluster tells its agents and their installers.
  void add_agent_settings(json& node) const {
    node["registry"]["names"] = names_;
    if (!mirrors_.empty()) node["registry"]["mirrors"] = mirrors_;
    if (site_.flag("PULL_SECRETS")) node["registry"]["passthrough"] = true;
    if (goal_.package.empty()) return;
    json& defaults = node["install"]["defaults"];
    defaults.push_back(fmt::format("CONFIGURE_RUNTIMES={}", site_.flag("CONFIGURE_RUNTIMES")));
    if (site_.flag("UNPACK_IMAGES")) defaults.push_back("UNPACK_IMAGES=true");
    for (const char* name :
         {"CACHE_SIZE", "CACHE_RESERVE", "AGENT_REGISTRY_PORT", "AGENT_PEER_PORT", "AGENT_SERVER_PORT"})
      if (!site_.text(name).empty()) defaults.push_back(fmt::format("{}={}", name, site_.text(name)));
  }

  json node_settings(const std::string& label) const {
    json out;
    out["node"]["label"] = label;
    out["proxy"] = {{"port", site_.number("PROXY_PORT")}, {"balanced_port", site_.number("LB_PROXY_PORT")}};
    out["tracker"] = {{"port", site_.number("TRACKER_PORT")}, {"balanced_port", site_.number("LB_TRACKER_PORT")}};
    out["origin"]["port"] = site_.number("ORIGIN_PORT");
    out["build_index"]["port"] = site_.number("BUILD_INDEX_PORT");
    if (const auto replicas = site_.number("MAX_REPLICA"); replicas != 0) out["hashring"]["max_replica"] = replicas;
    out["protect"].push_back({{"repositories", {api::kPackageRepository}}, {"tags", ".*"}, {"from", {"delete"}}});
    out["tls"] = tls_settings("/etc/kraken/tls");
    if (const auto proxies = site_.list("TRUSTED_PROXIES"); !proxies.empty()) out["http"]["trusted_proxies"] = proxies;
    out["backup"]["to"] = site_.text("BACKUP_DIR").empty() ? "/var/backups/kraken" : site_.text("BACKUP_DIR");
    if (site_.flag("AUTO_BACKUP")) out["backup"]["schedule"] = site_.text("BACKUP_SCHEDULE");
    if (!site_.text("CERT_PATH").empty()) {
      out["tls"]["server"]["cert"]["path"] = "/etc/kraken/tls/registry.crt";
      out["tls"]["server"]["key"]["path"] = "/etc/kraken/tls/registry.key";
    }
    if (!is_open()) {
      out["access"] = json_or_null(R"({"enabled": true, "htpasswd": "/etc/kraken/tls/users", "rules": [
          {"repositories": ["**"], "to": ["user:admin"], "may": ["overwrite", "delete", "admin"]},
          {"repositories": ["**"], "to": ["group:agents"], "may": ["pull"]}]})");
    } else {
      out["access"]["open"] = true;
    }
    return out;
  }

  json tls_settings(const char* directory) const {
    return site_.flag("ENABLE_TLS") ? json{{"dir", directory}} : json{{"server", {{"disabled", true}}}};
  }

  Result<FileSet> node_credentials(const std::string& label, const std::string& host) const {
    FileSet files;
    if (!site_.flag("ENABLE_TLS")) return files;
    net::CertificateRequest request{.role = "node", .label = label, .hosts = {host, "localhost"}};
    for (const char* variable : {"CLUSTER_LB_PROXY", "CLUSTER_LB_TRACKER"})
      for (const std::string& balancer : site_.list(variable)) request.hosts.push_back(host_of_endpoint(balancer));
    KR_CHECK(ensure_certificate(pki_, request, pki_ / label));
    for (const std::string name : {"ca.crt", "node.crt", "node.key", "agents-ca.crt", "agents-ca.key", "users"}) {
      KR_TRY(files["tls/" + name], read_input(pki_ / label / name));
    }
    if (!site_.text("CERT_PATH").empty()) {
      KR_TRY(files["tls/registry.crt"], read_input(site_.text("CERT_PATH")));
      KR_TRY(files["tls/registry.key"], read_input(site_.text("KEY_PATH")));
    }
    return files;
  }

  Result<> add_node(const std::string& label, const std::string& host) {
    json reloadable;
    for (const auto& [member, address] : site_.nodes)
      reloadable["hashstate"][address] = {{"label", member}, {"weight", 100}};
    if (!goal_.package.empty()) reloadable["install"]["package"] = "sha256:" + goal_.package;
    add_agent_settings(reloadable);
    KR_TRY(FileSet files, node_credentials(label, host));
    if (!site_.text("MIRROR_FILES").empty()) KR_CHECK(add_mirror_files(site_.text("MIRROR_FILES"), files));
    KR_TRY(HostGoal goal, write_host("node", host, node_settings(label), reloadable, std::move(files)));
    KR_TRY(const auto loaded, config::load_node(load_options("node", host)));
    const config::NodeConfig& node = loaded.config;
    all_mirrors_ = node.registry.mirrors;
    std::map<std::string, std::string> members;
    for (const auto& entry : node.hashstate) members[entry.label] = entry.host;
    if (members != site_.nodes || node.node.label != label)
      return fail(Code::kInvalidArgument,
                  "the hashstate or node.label in NODE_CONFIG contradicts CLUSTER_NODE_n, whose label is origin(n-1)");
    if (node.access.is_on() == is_open())
      return fail(Code::kInvalidArgument, "`access` in NODE_CONFIG contradicts ENABLE_AUTH={}; change one of them",
                  !is_open());
    goal.label = label;
    goal.has_cluster_token = !node.cluster.token.empty();
    goal.ports = {node.raft.port,       node.admin.port,       node.proxy.port,   node.proxy.balanced_port,
                  node.origin.port,     node.origin.peer_port, node.tracker.port, node.tracker.balanced_port,
                  node.build_index.port};
    goal_.nodes.push_back(goal);
    KR_TRY(const std::string directories, directory_settings(node));
    return write_host_settings("node", goal, node.admin.port, node.proxy.port, directories);
  }

  Result<> add_agent(const std::string& host) {
    json settings;
    std::string label = host == site_.text("VM_IP") && !site_.text("VM_ID").empty() ? site_.text("VM_ID") : host;
    // A stored agent CA may have a name constraint, which a dotted name would violate.
    std::ranges::replace_if(label, [](char c) { return c == ':' || c == '.'; }, '-');
    settings["agent"] = {{"label", label},
                         {"registry_port", site_.number("AGENT_REGISTRY_PORT")},
                         {"peer_port", site_.number("AGENT_PEER_PORT")},
                         {"server_port", site_.number("AGENT_SERVER_PORT")}};
    settings["tls"] = tls_settings(kJoinedFolder);
    if (!site_.text("CACHE_SIZE").empty()) settings["store"]["size"] = site_.text("CACHE_SIZE");
    settings["store"]["reserve"] = site_.text("CACHE_RESERVE").empty() ? "20%" : site_.text("CACHE_RESERVE");
    settings["node_ports"] = {{"proxy", site_.number("PROXY_PORT")},
                              {"origin", site_.number("ORIGIN_PORT")},
                              {"tracker", site_.number("TRACKER_PORT")},
                              {"build_index", site_.number("BUILD_INDEX_PORT")}};

    FileSet files;
    if (site_.flag("CONFIGURE_RUNTIMES")) {
      std::string& list = files["mirrored-registries"];  // when it changes, host.sh configures the runtimes again
      for (const std::string& name : names_) list += name + "\n";
      for (const config::Mirror& mirror : all_mirrors_) list += mirror.name() + "\n";
    }
    if (site_.flag("UNPACK_IMAGES")) files["unpack-images"] = "The deployment has enabled kraken-unpack.service.\n";
    json learned;  // a running agent follows the ring
    learned["cluster"]["hosts"] = hosts_;
    KR_TRY(HostGoal goal, write_host("agent", host, settings, learned, std::move(files)));
    KR_TRY(const auto loaded, config::load_agent(load_options("agent", host)));
    const auto& agent = loaded.config.agent;
    goal.label = host;
    goal.ports = {agent.registry_port, agent.peer_port, agent.server_port};
    goal_.agents.push_back(goal);
    KR_TRY(const std::string directories, directory_settings(loaded.config));
    return write_host_settings("agent", goal, agent.server_port, agent.registry_port, directories);
  }

  /// A change of `settings` needs a restart; one of `live` or `files` does not.
  Result<HostGoal> write_host(const std::string& role, const std::string& host, json settings, const json& live,
                              FileSet files) const {
    const std::string& own_path = site_.text(role == "node" ? "NODE_CONFIG" : "AGENT_CONFIG");
    KR_TRY(const std::string own, own_path.empty() ? Result<std::string>() : read_input(own_path));
    if (const std::string zone = site_.zone_of(host); !zone.empty()) settings[role]["zone"] = zone;
    HostGoal goal;
    goal.host = host;
    goal.has_own_settings = !own_path.empty();
    goal.started =
        Digest::of(goal_.package + host + settings.dump() + without_mirrors(own) + shared_secret() + variables(role))
            .hex();
    settings.update(live);
    const auto yaml = config::merge_yaml(settings.dump(), own);
    if (!yaml) return std::unexpected(yaml.error().within(own_path));
    if (goal.has_own_settings && (role == "node" ? goal_.nodes : goal_.agents).empty())
      KR_CHECK(check_own_settings(role, host, settings, own_path));
    files[role + ".yaml"] = kGeneratedHeader + *yaml;
    std::error_code ec;
    fs::remove_all(out_ / role / host / "files/mirrors", ec);  // A password that was removed must not be sent again.
    std::string sums;
    for (const auto& [name, content] : files) {
      KR_CHECK(write_output(out_ / role / host / "files" / name, content));
      sums += fmt::format("{}  {}\n", Digest::of(content).hex(), name);
    }
    KR_CHECK(write_output(out_ / role / host / "SHA256SUMS", sums));
    goal.files = Digest::of(sums).hex();
    return goal;
  }

  /// The merged file has other line numbers, and has lost what the loader refuses, such as YAML tags.
  Result<> check_own_settings(const std::string& role, const std::string& host, const json& generated,
                              const std::string& own_path) const {
    config::LoadOptions options = load_options(role, host);
    options.file = out_ / (role + ".yaml");
    options.secrets = own_path;
    KR_CHECK(write_output(options.file, generated.dump() + "\n"));
    if (role == "node") KR_CHECK(config::load_node(options));
    if (role == "agent") KR_CHECK(config::load_agent(options));
    return {};
  }

  Result<> write_host_settings(const std::string& role, const HostGoal& goal, int health_port, int registry_port,
                               const std::string& directories) const {
    KR_CHECK(write_output(out_ / role / goal.host / "variables", variables(role)));
    KR_CHECK(write_output(out_ / role / goal.host / "secret", shared_secret()));
    return write_output(
        out_ / role / goal.host / "settings",
        fmt::format(
            "role={}\nversion={}\npackage={}\nstarted={}\nhealth_port={}\nregistry_port={}\nnodes={}\nis_open={}\n{}",
            role, shell_quote(goal_.version), goal_.package, goal.started, health_port, registry_port,
            shell_array(hosts_), is_open(), directories));
  }

  std::string variables(const std::string& role) const { return format_systemd_env(variables_.at(role)); }

  std::string shared_secret() const { return is_open() ? "" : site_.text("AUTH_SECRET"); }

  config::LoadOptions load_options(const std::string& role, const std::string& host) const {
    config::LoadOptions options;
    options.file = out_ / role / host / "files" / (role + ".yaml");
    Variables delivered = variables_.at(role);
    delivered.emplace("KRAKEN_HOST", host);
    if (!shared_secret().empty()) delivered.insert({{"ENABLE_AUTH", "true"}, {"AUTH_SECRET", shared_secret()}});
    options.environment = [delivered](const std::string& name) -> std::optional<std::string> {
      if (delivered.contains(name)) return delivered.at(name);
      if (name == "ENABLE_AUTH" || name == "KRAKEN_OPEN") return std::nullopt;  // this machine's say nothing of a host
      return service_variable(name);
    };
    return options;
  }

  std::vector<std::string> endpoints(std::vector<std::string> hosts, const char* port) const {
    for (std::string& host : hosts) host = config::host_with_port(host, site_.number(port));
    return hosts;
  }

  std::string site_script() const {
    std::vector<std::string> deployed;
    for (const HostGoal& node : goal_.nodes) deployed.push_back(node.host);
    std::string tag = goal_.version;
    std::ranges::replace_if(tag, [](char c) { return c == '+' || c == '~' || c == ':'; }, '-');
    return fmt::format(
        "nodes={}\nagents={}\nregistries={}\ntrackers={}\nagent_registries={}\nscheme={}\npackage_tag={}\nssh_user={}"
        "\nssh_options={}\nagent_port={}\n",
        shell_array(deployed), shell_array(site_.agents), shell_array(endpoints(hosts_, "LB_PROXY_PORT")),
        shell_array(endpoints(hosts_, "LB_TRACKER_PORT")), shell_array(endpoints(site_.agents, "AGENT_REGISTRY_PORT")),
        site_.flag("ENABLE_TLS") ? "https" : "http", shell_quote(tag), shell_quote(site_.text("SSH_USER")),
        shell_quote(site_.text("SSH_OPTS")), site_.number("AGENT_REGISTRY_PORT"));
  }

  std::string nginx_conf() const {
    std::string text =
        std::string(kGeneratedHeader) +
        "# Balances TCP connections, so TLS and client certificates end at the nodes.\n"
        "include /etc/nginx/modules-enabled/*.conf;\nworker_processes auto;\nworker_rlimit_nofile 8192;\n"
        "events { worker_connections 4096; }\n\nstream {\n  proxy_connect_timeout 2s;\n";
    const bool is_ipv6 = std::ranges::any_of(hosts_, [](const std::string& host) { return host.contains(':'); });
    for (const auto& [name, port] : {std::pair("registry", "LB_PROXY_PORT"), std::pair("tracker", "LB_TRACKER_PORT")})
      text += fmt::format(
          "\n  upstream {0} {{\n    least_conn;\n    server {1} max_fails=0;\n  }}\n  server {{ listen {2}; proxy_pass "
          "{0}; }}\n",
          name, fmt::join(endpoints(hosts_, port), " max_fails=0;\n    server "),
          is_ipv6 ? fmt::format("[::]:{} ipv6only=off", site_.number(port)) : std::to_string(site_.number(port)));
    return text + "}\n";
  }

  const Site& site_;
  const fs::path out_;
  const fs::path pki_;
  std::map<std::string, Variables> variables_;  // by role, for /etc/default/kraken
  std::vector<std::string> hosts_;
  std::set<std::string> names_;
  std::vector<std::string> mirrors_;
  std::vector<config::Mirror> all_mirrors_;  // with those of NODE_CONFIG
  Goal goal_;
};

}  // namespace

Result<Goal> render(const Site& site, const fs::path& packages, const fs::path& out) {
  return Renderer(site, out).run(site.text("PACKAGE_DIR").empty() ? packages : fs::path(site.text("PACKAGE_DIR")));
}

}  // namespace kraken::tools::deploy
