// kraken push and kraken pull: a directory or an OCI image layout to a registry and back (tools/client).

#include <map>
#include <set>

#include "config/host.h"
#include "config/registry_name.h"
#include "src/api/messages/swarm.h"
#include "src/api/teams.h"
#include "src/api/uber.h"
#include "src/base/printable.h"
#include "src/base/text.h"
#include "src/net/program.h"
#include "src/registry/hub/names.h"
#include "src/registry/oci/mirror_request.h"
#include "src/registry/oci/pushers.h"
#include "storage/backend/layout.h"
#include "tools/admin_session.h"
#include "tools/asked.h"
#include "tools/caller.h"
#include "tools/client/archive.h"
#include "tools/client/directory.h"
#include "tools/client/layout_pull.h"
#include "tools/client/layout_push.h"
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
  std::string reference;       // the digest if there is one, or else the tag
  std::string tag;             // empty if there is only a digest
  bool has_reference = false;  // otherwise it is the default
  std::string spelling;        // the repository as it was typed
  std::string upstream;        // the host that the repository begins with, if any

  bool is_pinned() const { return reference != tag; }
  /// What follows `upstream`.
  std::string path() const { return repository.str().substr(upstream.size()); }
};

/// "127.0.0.1:15000/library/app:v1" with or without "@sha256:<hex>", perhaps after a scheme; the tag is `latest` where
/// none is given. Where `host` (of --host) is given no host stands before the repository; "/library/app:v1" has one
/// that is to be found.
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
  const client::LayoutName parts = client::LayoutName::of(rest);
  const std::size_t at = rest.find('@');
  if (!name.has_reference) name.tag = "latest";
  if (rest.find(':') < at) {
    KR_TRY(const TagName tag, TagName::parse(parts.tag));
    name.tag = tag.str();
  }
  name.reference = name.tag;
  if (at != std::string::npos) {
    KR_TRY(const Digest digest, Digest::parse(rest.substr(at + 1)));
    name.reference = digest.str();
  }
  KR_TRY(name.repository, Repository::parse(parts.repository));
  if (name.registry.port == 0) name.registry.port = registry_port(name.registry, parts.repository, default_port);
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
    options.add("layout", from, arg::kText, "Directory of files, or of saved images, or an archive of images")
        .required();
    options
        .add("image", to, arg::kText,
             "Destination: [http://]HOST:5000/REPOSITORY:TAG, or /REPOSITORY:TAG to use --host")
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
    options.add("--all", all, "Push every image under its own name; the destination is then HOST[/PREFIX]")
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
             "Source: [http://]HOST[:16000]/REPOSITORY[:TAG][@DIGEST]; omit HOST to use --host")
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
  return std::filesystem::is_directory(path, absent) && !client::has_images(path);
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

/// What pods call the image.
client::LayoutName layout_name(const ImageName& image) {
  const std::string& repository = image.repository.str();
  std::string whole = image.upstream.empty() ? pod_name(repository) : image.upstream + image.path();
  if (image.upstream.empty() && whole == repository)
    whole.insert(0, config::canonical_host(config::host_with_port(image.registry.host, image.registry.port)) + "/");
  return {client::whole_name(whole), image.tag, repository};
}

Result<client::Pulled> pull_from(const Repository& source, const ImageName& image, const PullArguments& arguments) {
  const bool is_layout = arguments.directory.empty();
  KR_TRY(const auto registry, connect_registry(image.registry, source, net::Servers::kNamedOrAgents, kResponseTimeout));
  Progress progress("pull", agents_word(image.registry));
  const client::Transfer transfer{*registry, progress, is_layout ? arguments.to : arguments.directory};
  client::Pulled pulled{};
  if (is_layout) {
    const client::LayoutPull options{.with_attachments = !arguments.no_attachments, .overwrites = arguments.overwrite};
    KR_TRY(pulled, client::pull_layout(transfer, image.reference, layout_name(image), options));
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
  const auto source = Repository::parse(registry::mirror_path(image.upstream, true) + image.path());
  const auto mirrored = source ? pull_from(*source, image, arguments) : pulled;
  return mirrored || mirrored.error().code != Code::kNotFound ? mirrored : pulled;
}

/// Has the runtime pull the image, then renames it to its name without the registry.
Result<Digest> load_image(const ImageName& image, const std::string& runtime) {
  if (image.tag.empty()) return fail(Code::kInvalidArgument, "--load requires a tag, not only a digest");
  const std::string name = image.repository.str() + ":" + image.tag;
  const std::string source = config::host_with_port(image.registry.host, image.registry.port) + "/" +
                             (image.is_pinned() ? image.repository.str() + "@" + image.reference : name);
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

Result<std::unique_ptr<client::Registry>> connect_to_push(const ImageName& image) {
  auto connected = connect_registry(image.registry, image.repository, net::Servers::kNamed, kResponseTimeout);
  if (connected) (*connected)->set_header("User-Agent", registry::kPushAgent);
  return connected;
}

Result<Digest> push_files(const ImageName& image, const PushArguments& arguments) {
  if (!arguments.selected.empty())
    return fail(Code::kInvalidArgument, "--select applies only to a layout or an archive");
  if (image.is_pinned() && !image.tag.empty())
    return fail(Code::kInvalidArgument, "a directory's digest follows from its files; name only the tag");
  KR_TRY(const auto registry, connect_to_push(image));
  Progress progress("push");
  const client::Transfer transfer{*registry, progress, arguments.from};
  KR_TRY(const Digest digest, client::push_directory(transfer, image.reference, arguments.selection));
  progress.finish();
  return digest;
}

/// Where one image of a layout goes.
struct Destination {
  client::LayoutImage image;
  ImageName name;
  std::string shown{};  // the line of output has it after the digest
  /// The value of Kraken-Load. It is empty for an ordinary push.
  std::string loaded_for = name.repository.str().starts_with(backend::kUpstreamSelector) ? "true" : "";

  /// Moves it to where a cluster looks when a pod asks for the repository `whole`. False: the registry is no cluster,
  /// or answers for no such host.
  Result<bool> serve_as(client::Registry& cluster, const std::string& whole) {
    const std::string target = api::kCatalog.stored_name({whole}).target;
    const auto body = cluster.run(cluster.call(cluster.request(http::Method::kGet, target), "the name " + whole));
    if (!body && body.error().retryable()) return std::unexpected(body.error());
    const auto stored = parse_message<api::StoredName>(body.value_or(""));
    if (!stored || stored->name == whole) return false;
    KR_TRY(name.repository, Repository::parse(stored->name));
    loaded_for = whole.substr(0, whole.find('/'));
    return true;
  }

  Result<std::unique_ptr<client::Registry>> connect() const {
    auto connected = connect_to_push(name);
    if (connected && !loaded_for.empty()) (*connected)->set_header(registry::kLoadHeader, loaded_for);
    return connected;
  }
};

Result<std::vector<Destination>> destination_of_one(const client::Layout& layout, const ImageName& name,
                                                    const std::string& selected) {
  std::vector<client::ImageCandidate> candidates;
  for (const auto& one : layout.images) candidates.push_back({one.digest.str(), one.name.repository, one.name.tag});
  KR_TRY(const std::size_t chosen,
         client::choose_image(candidates, {name.reference, name.repository.str(), name.tag}, selected));
  Destination destination{layout.images[chosen], name};
  if (!name.upstream.empty()) {
    KR_TRY(const auto cluster, connect_to_push(name));
    KR_CHECK(destination.serve_as(*cluster, name.upstream + name.path()));
  }
  return std::vector<Destination>{std::move(destination)};
}

std::string written_name(const std::string& prefix, const std::string& repository, const client::LayoutImage& image) {
  return prefix + (repository.empty() ? "" : "/" + repository) +
         (image.name.tag.empty() ? "@" + image.digest.str() : ":" + image.name.tag);
}

Result<> keep_pod_names(std::vector<Destination>& destinations, const std::string& address) {
  std::unique_ptr<client::Registry> cluster;
  std::set<std::string> unknown_hosts;
  for (Destination& one : destinations) {
    const std::string& whole = one.image.name.repository;
    if (!begins_with_host(whole)) continue;
    if (!cluster) {
      KR_TRY(cluster, connect_to_push(one.name));
    }
    KR_TRY(const bool is_served, one.serve_as(*cluster, whole));
    if (is_served) one.shown = written_name(address, whole, one.image);
    if (!is_served && !one.name.upstream.empty()) unknown_hosts.insert(one.name.upstream);
  }
  for (const std::string& host : unknown_hosts)
    fmt::print(stderr,
               "warning: the destination does not answer for {}, so pods cannot use the names of these images; add it "
               "to registry.mirrors, and push again\n",
               host);
  return {};
}

/// `arguments.to` is a host, and perhaps a prefix for the images' own names.
Result<std::vector<Destination>> destinations_of_all(const client::Layout& layout, const PushArguments& arguments) {
  const std::string prefix(trim_end(arguments.to, "/"));
  std::string_view address = prefix;
  client::take_scheme(address);
  const bool has_prefix = address.contains('/') || (!address.empty() && !arguments.host.empty());
  std::vector<Destination> destinations;
  for (const client::LayoutImage& one : layout.images) {
    if (one.name.repository.empty() && !has_prefix)
      return fail(Code::kInvalidArgument,
                  "the layout has no name for {}; name a repository after the host, as in {}/team/app", one.digest,
                  prefix);
    std::string repository = one.name.short_name;
    if (has_prefix) std::ranges::replace(repository, ':', '-');
    const std::string written = written_name(prefix, repository, one);
    auto name = parse_image(written, arguments.host, ServerKind::kPush, false);
    if (!name) return std::unexpected(name.error().within(printable(written)));
    destinations.push_back({one, *std::move(name), written});
  }
  if (!has_prefix) KR_CHECK(keep_pod_names(destinations, prefix));
  std::map<std::string, Digest> digests;  // by name
  for (const Destination& one : destinations) {
    const std::string name = one.name.repository.str() + ":" + one.name.reference;
    if (digests.emplace(name, one.image.digest).first->second != one.image.digest)
      return fail(Code::kInvalidArgument,
                  "nothing was pushed, because two images would be named {}; push each with --select", one.shown);
  }
  return destinations;
}

Result<client::StagedImage> stage(client::Registry& registry, const client::Layout& layout, const Destination& to) {
  Progress progress("push");
  KR_TRY(client::StagedImage staged, client::stage_image(registry, progress, layout, to.image));
  progress.finish();
  if (to.name.is_pinned() && to.name.reference != staged.manifest.digest.str())
    return fail(Code::kInvalidArgument, "the image has the digest {}, not {}; save all of that image, or name a tag",
                staged.manifest.digest, to.name.reference);
  return staged;
}

Result<bool> moves_tag(client::Registry& registry, const Destination& to, const client::StagedImage& image) {
  if (to.name.tag.empty()) return false;
  KR_TRY(const auto present, registry.run(registry.find_manifest(to.name.tag)));
  return present && *present != image.manifest.body;
}

/// No tag changes until the registry has all images. Tags that move go first, since only they may be protected.
Result<> push_images(const client::Layout& layout, const std::vector<Destination>& destinations, Printer& out) {
  const bool are_many = destinations.size() > 1;
  std::unique_ptr<client::Registry> registry;
  std::vector<client::StagedImage> staged;
  std::vector<std::size_t> order, others;
  for (const Destination& to : destinations) {
    KR_TRY(registry, to.connect());
    auto one = stage(*registry, layout, to);
    if (!one) return std::unexpected(are_many ? one.error().within("no tag was changed: " + to.shown) : one.error());
    if (are_many) KR_CHECK(client::hold_image(*registry, *one));
    KR_TRY(const bool moves, are_many ? moves_tag(*registry, to, *one) : false);
    (moves ? order : others).push_back(staged.size());
    staged.push_back(*std::move(one));
  }
  order.append_range(others);
  for (const std::size_t i : order) {
    const Destination& to = destinations[i];
    if (are_many) {
      KR_TRY(registry, to.connect());
    }
    KR_CHECK(client::publish_image(*registry, staged[i], to.name.tag.empty() ? to.name.reference : to.name.tag));
    out.print("{}{}{}\n", staged[i].manifest.digest, to.shown.empty() ? "" : " ", to.shown);
  }
  return {};
}

/// Without a `name`, it pushes all.
Result<> push_saved(const std::optional<ImageName>& name, const PushArguments& arguments, Printer& out) {
  if (::access(arguments.from.c_str(), R_OK) != 0) return fail_errno(errno, "read " + arguments.from);
  if (!arguments.selection.is_everything())
    return fail(Code::kInvalidArgument, "--include and --exclude do not apply to an image");
  const std::string purpose = fmt::format("{} {} {}", arguments.from, arguments.host, arguments.to);
  return client::with_images(arguments.from, purpose, [&](const client::Layout& layout) -> Result<> {
    KR_TRY(const auto destinations,
           name ? destination_of_one(layout, *name, arguments.selected) : destinations_of_all(layout, arguments));
    return push_images(layout, destinations, out);
  });
}

Outcome digest_outcome(const Result<Digest>& digest, std::string_view what) {
  if (!digest) return failure(digest.error(), what);
  return Value{digest->str() + "\n"};
}

Outcome push_content(const PushArguments& arguments, Printer& out) {
  if (arguments.all) return outcome_of(push_saved(std::nullopt, arguments, out), "push");
  const bool has_files = is_plain_directory(arguments.from);
  const auto image = parse_image(arguments.to, arguments.host, ServerKind::kPush, has_files);
  if (!image) return refused(image.error());
  if (has_files) return digest_outcome(push_files(*image, arguments), "push");
  return outcome_of(push_saved(*image, arguments, out), "push");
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
              "  kraken push --all images.tar 127.0.0.1\n"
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
