// kraken push and kraken pull: a directory or an OCI image layout to a registry and back (tools/client).

#include <map>

#include "src/api/messages/swarm.h"
#include "src/api/uber.h"
#include "src/base/text.h"
#include "src/net/program.h"
#include "src/registry/hub/names.h"
#include "src/registry/oci/mirror_request.h"
#include "tools/access/docker_credentials.h"
#include "tools/admin_session.h"
#include "tools/asked.h"
#include "tools/caller.h"
#include "tools/client/archive.h"
#include "tools/client/directory.h"
#include "tools/client/layout.h"
#include "tools/command.h"
#include "tools/image_names.h"
#include "tools/images/progress.h"
#include "tools/images/registry_access.h"
#include "tools/ports.h"

namespace kraken::tools {
namespace {

constexpr Duration kResponseTimeout = std::chrono::minutes(15);

struct ImageName {
  Target registry;
  Repository repository;
  std::string reference;       // tag or digest
  bool has_reference = false;  // otherwise it is the default
  std::string spelling;        // the repository as it was typed
  std::string upstream;        // the host that the repository begins with, if any
};

/// For a host that was named without one: that of its login, as other clients assume, or else `usual`.
std::uint16_t port_of(const Target& registry, const std::string& repository, std::uint16_t usual) {
  constexpr std::uint16_t kHttpsPort = 443;
  const Ports ports;
  const std::string& host = registry.host;
  if (config::is_loopback(host) || registry.scheme == client::Scheme::kHttp) return usual;
  if (const auto login = saved_login(host, 0); login && login->port != 0 && login->port != ports.admin) {
    const bool may_have_agent = usual == ports.agent && !ports.is_load_balancer(login->port);
    return may_have_agent ? usual : login->port;
  }
  // An error may hide a login for that port, and connect_registry reports it.
  const auto saved = docker_login({host, kHttpsPort}, repository);
  const bool may_be_https = registry.scheme == client::Scheme::kHttps || !saved || saved->has_value();
  return may_be_https && !Caller().accepts({host, usual}, std::chrono::seconds(2)) ? kHttpsPort : usual;
}

/// "127.0.0.1:15000/library/app:v1" or "...@sha256:<hex>", perhaps after a scheme; the tag is `latest` where none is
/// given. Where `host` (of --host) is given no host stands before the repository; "/library/app:v1" has one that is to
/// be found.
Result<ImageName> parse_image(std::string_view written, const std::string& host, ServerKind asked, bool may_be_model) {
  const std::uint16_t default_port = asked == ServerKind::kPush ? Ports().proxy : Ports().agent;
  const client::Scheme scheme = client::take_scheme(written);
  const std::string text(written);
  const std::size_t slash = host.empty() ? text.find('/') : text.starts_with("/") ? 0 : std::string::npos;
  if ((slash == std::string::npos && host.empty()) ||
      (scheme != client::Scheme::kAny && (slash == 0 || !host.empty()))) {
    return fail(
        Code::kInvalidArgument,
        "the image must be HOST/REPOSITORY:TAG, for example 127.0.0.1:{}/library/app:v1, or with --host REPOSITORY:TAG",
        default_port);
  }
  ImageName name;
  if (slash == 0 || !host.empty()) {
    Caller caller;
    KR_TRY(name.registry, find_asked(caller, host, asked));
  } else {
    KR_TRY(name.registry, parse_target(text.substr(0, slash), 0));
    name.registry.scheme = scheme;
  }
  std::string rest = slash == std::string::npos ? text : text.substr(slash + 1);
  if (begins_with_host(rest)) {
    name.upstream = rest.substr(0, rest.find('/'));
    if (const std::size_t colon = name.upstream.find(':'); colon != std::string::npos) rest[colon] = '-';
  }
  name.spelling = rest.substr(0, rest.find_first_of(":@"));
  name.has_reference = name.spelling != rest;
  if (may_be_model) rest = hub::image_name_of(rest);
  name.reference = "latest";
  if (const std::size_t at = rest.find('@'); at != std::string::npos) {
    KR_TRY(const Digest digest, Digest::parse(rest.substr(at + 1)));
    name.reference = digest.str();
    rest.resize(at);
  } else if (const std::size_t colon = rest.rfind(':'); colon != std::string::npos) {
    KR_TRY(const TagName tag, TagName::parse(rest.substr(colon + 1)));
    name.reference = tag.str();
    rest.resize(colon);
  }
  KR_TRY(name.repository, Repository::parse(rest));
  if (name.registry.port == 0) name.registry.port = port_of(name.registry, rest, default_port);
  return name;
}

/// Only where the registry has an agent's port; one whose API does not answer is not asked again.
Progress::Look agents_word(const Target& registry) {
  if (registry.port != Ports().agent) return {};
  const auto caller = std::make_shared<Caller>();
  caller->use(registry.scheme);
  return [host = registry.host, caller, answers = true](const std::string& blob) mutable -> Progress::Seen {
    const auto digest = Digest::parse(blob);
    if (!answers || !digest) return {};
    const auto sample = call_process(*caller, Target{host, Ports().agent_api}, api::kAgentApi.swarm({*digest}),
                                     std::chrono::seconds(2));
    answers = sample.has_value();
    if (!answers) return {};
    for (const agent::SwarmTorrent& torrent : sample->torrents) {
      if (torrent.digest != blob) continue;
      const auto from_peers = static_cast<double>(torrent.bytes_from_peers);
      const double all = from_peers + static_cast<double>(torrent.bytes_from_origins);
      return {.bytes = torrent.bytes_here,
              .from_peers = all > 0 ? std::optional(from_peers / all) : std::nullopt,
              .waits_for = torrent.waits_for};
    }
    return {};
  };
}

struct PushArguments {
  std::string from, to, host, selected;
  client::Selection selection;
  bool all = false;

  void declare(Options& options) {
    options.add("layout", from, arg::kText, "Directory of files, OCI image layout, or archive from `docker save`")
        .required();
    options
        .add("image", to, arg::kText,
             "Destination: [http://]HOST[:15000]/REPOSITORY:TAG, or /REPOSITORY:TAG to use --host")
        .required();
    options
        .add("--include", selection.include, arg::kPattern,
             "Push only the files whose path matches this shell pattern (repeatable). Files such as .env must be named")
        .one_at_a_time();
    options
        .add("--exclude", selection.exclude, arg::kPattern,
             "Leave out the files and directories whose path or name matches this shell pattern (repeatable)")
        .one_at_a_time();
    options.add("--select", selected, arg::text("IMAGE"),
                "Push the layout's or archive's image that has this tag, name or digest");
    options
        .add("--all", all, "Push every image of the layout under its own name; the destination is then HOST[/PREFIX]")
        .excludes("--include")
        .excludes("--exclude")
        .excludes("--select");
    options.host(host, "Push to this registry (HOST[:PORT]) if the image has no host");
  }
};

struct PullArguments {
  std::string from, to, host, runtime, directory;
  client::Selection selection;
  bool overwrite = false, no_attachments = false;

  void declare(Options& options) {
    options
        .add("image", from, arg::kText,
             "Source: [http://]HOST[:16000]/REPOSITORY:TAG or @DIGEST; omit HOST to use --host")
        .required();
    options.add("layout", to, arg::kText, "Layout directory to create or add to; required without --to or --load");
    options
        .add("--load", runtime, arg::choice("NAME", "docker,podman"),
             "Load the image into this runtime, named without its registry")
        .excludes("layout");
    options.add("--to", directory, arg::kDirectory, "Write the artifact's files to this directory")
        .excludes("layout")
        .excludes("--load");
    options
        .add("--include", selection.include, arg::kPattern,
             "Pull only the files whose path matches this shell pattern (repeatable)")
        .needs("--to")
        .one_at_a_time();
    options
        .add("--exclude", selection.exclude, arg::kPattern,
             "Leave out the files and directories whose path or name matches this shell pattern (repeatable)")
        .needs("--to")
        .one_at_a_time();
    options.add("--no-attachments", no_attachments, "Leave signatures and other referrers out of the layout");
    options.add("--overwrite", overwrite, "Also replace files, or a layout's tag, that no earlier pull wrote")
        .excludes("--load");
    options.host(host, "Pull from this agent or node (HOST[:PORT]) if the image has no host");
    options.refuse_if([this] { return to.empty() && directory.empty() && runtime.empty(); }, "layout is required");
  }
};

bool is_plain_directory(const std::string& path) {
  std::error_code absent;
  return std::filesystem::is_directory(path, absent) && !client::is_layout(path);
}

Result<Digest> pull_files(const client::Transfer& transfer, const ImageName& image, const PullArguments& arguments) {
  client::Registry& registry = transfer.registry;
  const auto head = [&](const std::string& path) {
    return registry.run(registry.call(registry.request(http::Method::kHead, path), path));
  };
  // Only the hub's API passes on the letter case, which some mirrors require.
  if (image.spelling != image.repository.str()) std::ignore = head("/" + image.spelling + "/resolve/main/config.json");
  const auto pulled = client::pull_directory(transfer, image.reference, arguments.selection, arguments.overwrite);
  if (pulled || image.has_reference || pulled.error().code != Code::kNotFound || head("manifests/latest") ||
      !head("manifests/main"))
    return pulled;
  return client::pull_directory(transfer, "main", arguments.selection, arguments.overwrite);
}

Result<Digest> push(const ImageName& image, const PushArguments& arguments) {
  if (::access(arguments.from.c_str(), R_OK) != 0) return fail_errno(errno, "read " + arguments.from);
  const bool is_image = !is_plain_directory(arguments.from);
  if (is_image && !arguments.selection.is_everything())
    return fail(Code::kInvalidArgument, "--include and --exclude do not apply to an image");
  if (!is_image && !arguments.selected.empty())
    return fail(Code::kInvalidArgument, "--select applies only to a layout or an archive");
  const auto push_image = client::is_layout(arguments.from) ? client::push_layout : client::push_archive;
  KR_TRY(const auto registry,
         connect_registry(image.registry, image.repository, net::Servers::kNamed, kResponseTimeout));
  Progress progress("push");
  const client::Transfer transfer{*registry, progress, arguments.from};
  KR_TRY(const Digest digest, is_image ? push_image(transfer, image.reference, arguments.selected)
                                       : client::push_directory(transfer, image.reference, arguments.selection));
  progress.finish();
  return digest;
}

Result<client::Pulled> pull_from(const Repository& source, const ImageName& image, const PullArguments& arguments) {
  const bool is_layout = arguments.directory.empty();
  KR_TRY(const auto registry, connect_registry(image.registry, source, net::Servers::kNamedOrAgents, kResponseTimeout));
  Progress progress("pull", agents_word(image.registry));
  const client::Transfer transfer{*registry, progress, is_layout ? arguments.to : arguments.directory};
  client::Pulled pulled{};
  if (is_layout) {
    const client::LayoutPull options{.with_attachments = !arguments.no_attachments, .overwrites = arguments.overwrite};
    KR_TRY(pulled, client::pull_layout(transfer, image.repository, image.reference, options));
  } else {
    KR_TRY(pulled.digest, pull_files(transfer, image, arguments));
  }
  progress.finish();
  return pulled;
}

/// A name that begins with a host is a repository of the cluster, or else an image of that mirrored registry.
Result<client::Pulled> pull(const ImageName& image, const PullArguments& arguments) {
  // A user who may read only the mirror is not told whether the cluster has such a repository.
  const auto is_absent = [](const Result<client::Pulled>& result) {
    return !result && (result.error().code == Code::kNotFound || result.error().code == Code::kDenied);
  };
  const auto pulled = pull_from(image.repository, image, arguments);
  if (!is_absent(pulled) || image.upstream.empty()) return pulled;
  const std::string path = image.repository.str().substr(image.upstream.size());
  const auto source = Repository::parse(registry::mirror_path(image.upstream, true) + path);
  const auto mirrored = source ? pull_from(*source, image, arguments) : pulled;
  return mirrored || mirrored.error().code != Code::kNotFound ? mirrored : pulled;
}

/// Has the runtime pull the image, then renames it to its name without the registry.
Result<Digest> load_image(const ImageName& image, const std::string& runtime) {
  if (image.reference.contains(':')) return fail(Code::kInvalidArgument, "--load requires a tag, not a digest");
  const std::string name = image.repository.str() + ":" + image.reference;
  const std::string source = config::host_with_port(image.registry.host, image.registry.port) + "/" + name;
  // For an exit code that tells a missing image from a missing agent.
  KR_TRY(const auto registry,
         connect_registry(image.registry, image.repository, net::Servers::kNamedOrAgents, std::chrono::minutes(1)));
  KR_TRY(const std::string manifest, registry->run(registry->get_manifest(image.reference)));
  std::vector<std::vector<std::string>> commands{
      {runtime, "pull", source}, {runtime, "tag", source, name}, {runtime, "rmi", source}};
  if (runtime == "podman" && (image.registry.may_fall_back() || image.registry.scheme == client::Scheme::kHttp))
    commands.front().emplace_back("--tls-verify=false");
  net::Loop loop("load");
  for (const auto& command : commands) {
    const auto ended = net::block_on(loop.executor(), net::run_program(command));
    if (!ended || ended->code != 0)
      return fail(Code::kIo, "`{}` failed: {}", fmt::join(command, " "), ended ? ended->output : ended.error().detail);
    fmt::print(stderr, "{}", ended->output);
  }
  return Digest::of(manifest);
}

/// `arguments.to` is a host, and perhaps a prefix for the images' own names.
Result<> push_all(const PushArguments& arguments, Printer& out) {
  KR_TRY(const client::LayoutContents layout, client::read_layout(arguments.from));
  const std::string prefix(trim_end(arguments.to, "/"));
  std::string_view address = prefix;
  client::take_scheme(address);
  std::vector<std::string> names;
  std::map<std::string, Digest> digests;  // by name
  for (const client::LayoutImage& one : layout.images) {
    if (one.repository.empty() && !address.contains('/') && arguments.host.empty())
      return fail(Code::kInvalidArgument,
                  "the layout has no name for {}; name a repository after the host, as in {}/team/app",
                  one.digest.str(), prefix);
    const std::string& name = names.emplace_back(prefix + (one.repository.empty() ? "" : "/" + one.repository) +
                                                 (one.tag.empty() ? "@" + one.digest.str() : ":" + one.tag));
    if (digests.emplace(name, one.digest).first->second != one.digest)
      return fail(Code::kInvalidArgument,
                  "nothing was pushed, because two images would be named {}; push each with --select", name);
  }
  for (const std::string& name : names) {
    const Digest& digest = digests.at(name);
    KR_TRY(const ImageName image, parse_image(name, arguments.host, ServerKind::kPush, false));
    KR_TRY(const auto registry,
           connect_registry(image.registry, image.repository, net::Servers::kNamed, kResponseTimeout));
    Progress progress("push");
    KR_CHECK(client::push_layout_image({*registry, progress, arguments.from}, layout, digest, image.reference));
    progress.finish();
    out.print("{} {}\n", digest.str(), name);
  }
  return {};
}

Outcome digest_outcome(const Result<Digest>& digest, std::string_view what) {
  if (!digest) return failure(digest.error(), what);
  return Value{digest->str() + "\n"};
}

Outcome push_content(const PushArguments& arguments, Printer& out) {
  if (arguments.all) return outcome_of(push_all(arguments, out), "push");
  const auto image = parse_image(arguments.to, arguments.host, ServerKind::kPush, is_plain_directory(arguments.from));
  if (!image) return refused(image.error());
  return digest_outcome(push(*image, arguments), "push");
}

Outcome pull_content(const PullArguments& arguments) {
  const auto image = parse_image(arguments.from, arguments.host, ServerKind::kPull, !arguments.directory.empty());
  if (!image) return refused(image.error());
  if (!arguments.runtime.empty()) return digest_outcome(load_image(*image, arguments.runtime), "pull");
  const auto pulled = pull(*image, arguments);
  if (!pulled) return failure(pulled.error(), "pull");
  Value digest{pulled->digest.str() + "\n"};
  if (!pulled->attachments) return digest;
  return failure(*pulled->attachments,
                 "the layout has the image, but may lack its signatures and other attachments; pull it again, or pass "
                 "--no-attachments")
      .after(digest)
      .exits_with(kExitPartial);
}

}  // namespace

Commands transfer_commands() {
  return {command<push_content, PushArguments>(
              "push", "Push a directory, a model or an image to a registry",
              "Example:\n  skopeo copy docker://debian:12 oci:debian\n"
              "  kraken push debian 127.0.0.1/library/debian:12\n"
              "  kraken push debian /library/debian:12\n"
              "  kraken push ./checkpoint /models/team/ranker:main\n\n"
              "Prints the manifest's digest. Refuses a directory with files that usually hold secrets."),
          command<pull_content, PullArguments>(
              "pull", "Pull and verify a directory, a model or an image",
              "Example:\n  kraken pull localhost/library/debian:12 /tmp/debian\n"
              "  kraken pull /library/debian:12 /tmp/debian\n"
              "  kraken pull /models/team/ranker:main --to ranker --include '*.safetensors'\n\n"
              "Prints the manifest's digest. Intact files are skipped, and interrupted ones are resumed.\n"
              "Exits with 8 if a layout may lack attachments.")};
}

}  // namespace kraken::tools
