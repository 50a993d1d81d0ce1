// kraken push and kraken pull: an OCI image layout (a folder with oci-layout, index.json and blobs/sha256/) to a registry
// and back, without docker or skopeo.

#include <cstdio>
#include <filesystem>
#include <set>

#include <fcntl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "http/url.h"
#include "src/base/file.h"
#include "src/core/digest.h"
#include "src/core/manifest.h"
#include "src/core/names.h"
#include "src/net/program.h"
#include "tools/asked.h"
#include "tools/caller.h"
#include "tools/command.h"
#include "tools/progress.h"

namespace kraken::tools {
namespace {

namespace fs = std::filesystem;
using json = nlohmann::ordered_json;

constexpr const char* kAccept =
    "application/vnd.oci.image.manifest.v1+json, application/vnd.oci.image.index.v1+json, "
    "application/vnd.docker.distribution.manifest.v2+json, application/vnd.docker.distribution.manifest.list.v2+json";

struct ImageName {
  Target registry;
  Repository repository;
  std::string reference;  // tag or digest
};

/// "127.0.0.1:15000/library/app:v1" or "...@sha256:<hex>"; the tag is `latest` where none is given. Where `host` (of --host) is given
/// no host stands before the repository; "/library/app:v1" has one that is to be found.
Result<ImageName> parse_image(const std::string& text, const std::string& host, Asked asked) {
  const std::uint16_t default_port = asked == Asked::kPush ? 15000 : 16000;
  const std::size_t slash = host.empty() ? text.find('/') : text.starts_with("/") ? 0 : std::string::npos;
  if (slash == std::string::npos && host.empty()) {
    return fail(Code::kInvalidArgument, "\"{}\" is not host/repository:tag, for example 127.0.0.1:{}/library/app:v1", text, default_port);
  }
  ImageName name;
  if (slash == 0 || !host.empty()) {
    Caller caller;
    KR_TRY(name.registry, find_asked(caller, host, asked));
  } else {
    KR_TRY(name.registry, parse_target(text.substr(0, slash), default_port));
  }
  std::string rest = slash == std::string::npos ? text : text.substr(slash + 1);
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
  return name;
}

/// The one image of a layout.
Result<Digest> top_of(const fs::path& layout) {
  const fs::path file = layout / "index.json";
  KR_TRY(const std::string text, file::read_all(file, kManifestBytesMax));
  const json index = json::parse(text, nullptr, false);
  if (!index.is_object() || !index.contains("manifests") || !index["manifests"].is_array() || index["manifests"].size() != 1) {
    return fail(Code::kInvalidArgument, "{} must reference exactly one image; split it with skopeo copy", file.string());
  }
  const json& only = index["manifests"][0];
  if (!only.is_object() || !only.contains("digest") || !only["digest"].is_string()) {
    return fail(Code::kInvalidArgument, "{} references an image without a digest", file.string());
  }
  return Digest::parse(only["digest"].get<std::string>());
}

/// A layout names what it has by SHA-256 alone.
Result<Manifest> parse_manifest(const std::string& body) {
  KR_TRY(Manifest manifest, Manifest::parse(body, ""));
  for (const Descriptor& part : manifest.references) {
    if (part.sha512) return fail(Code::kUnsupported, "the image references {} by SHA-512, which this command does not support; use oras or regctl", part.sha512->str());
  }
  return manifest;
}

fs::path blob_path(const fs::path& layout, const Digest& digest) { return layout / "blobs" / "sha256" / digest.hex(); }

class Pusher {
 public:
  Pusher(fs::path layout, ImageName image) : layout_(std::move(layout)), image_(std::move(image)), progress_("pushing") {}

  Result<Digest> run() {
    KR_TRY(const Digest top, top_of(layout_));
    KR_CHECK(push_manifest(top, image_.reference, 0));
    progress_.finish();
    return top;
  }

 private:
  http::ClientRequest request(http::Method method, const std::string& target) {
    http::ClientRequest out;
    out.method = method;
    out.host = image_.registry.host;
    out.port = image_.registry.port;
    out.target = target;
    out.timeout = std::chrono::minutes(15);
    return out;
  }

  std::string base() const { return "/v2/" + image_.repository.str(); }

  Result<> push_manifest(const Digest& digest, const std::string& reference, int depth) {
    if (depth > kIndexDepthMax) return fail(Code::kInvalidArgument, "indexes are nested too deep");
    KR_TRY(const std::string body, file::read_all(blob_path(layout_, digest), kManifestBytesMax));
    KR_TRY(const Manifest manifest, parse_manifest(body));
    for (const Descriptor& part : manifest.references) {
      if (!part.is_child()) progress_.add_total(part.size);
    }
    for (const Descriptor& part : manifest.references) {
      if (part.is_child()) {
        KR_CHECK(push_manifest(part.digest, part.digest.str(), depth + 1));
      } else {
        KR_CHECK(push_blob(part));
      }
    }
    progress_.step("", "the manifest to be committed");
    http::ClientRequest put = request(http::Method::kPut, base() + "/manifests/" + reference);
    put.headers.set("Content-Type", manifest.media_type);
    put.body = body;
    KR_TRY(const Reply reply, caller_.call(std::move(put)));
    if (reply.status != 201) return std::unexpected(error_of(reply, "manifest " + digest.str()));
    return {};
  }

  Result<> push_blob(const Descriptor& blob) {
    if (!seen_.insert(blob.digest).second) {
      progress_.done(blob.digest.str(), blob.size, "already exists");
      return {};
    }
    progress_.step("", "the registry to accept data");
    KR_TRY(const Reply there, caller_.call(request(http::Method::kHead, base() + "/blobs/" + blob.digest.str())));
    if (there.status == 200) {
      progress_.done(blob.digest.str(), blob.size, "already exists");
      return {};
    }
    KR_TRY(const UniqueFd fd, file::open(blob_path(layout_, blob.digest), O_RDONLY));
    KR_TRY(const std::uint64_t bytes, file::size(fd.get()));
    KR_TRY(const Reply begun, caller_.call(request(http::Method::kPost, base() + "/blobs/uploads/")));
    if (begun.status != 202) return std::unexpected(error_of(begun, "start of an upload"));
    std::string location(begun.headers.first("Location"));
    if (location.starts_with("http")) {
      KR_TRY(const http::Url url, http::parse_url(location));
      location = url.target;
    }
    if (location.empty()) return fail(Code::kProtocol, "the registry started an upload without a Location header");
    location += (location.find('?') == std::string::npos ? "?digest=" : "&digest=") + http::query_escape(blob.digest.str());
    http::ClientRequest put = request(http::Method::kPut, location);
    put.headers.set("Content-Type", "application/octet-stream");
    std::uint64_t offset = 0;
    // Read here instead of by sendfile, so that the bar moves.
    put.body = http::BodySource{.read = [&fd, &offset, this](std::span<char> into) -> net::Task<std::size_t> {
                                  return read_some(fd.get(), into, offset);
                                },
                                .length = bytes};
    KR_TRY(const Reply done, caller_.call(std::move(put)));
    if (done.status != 201) return std::unexpected(error_of(done, "blob " + blob.digest.str()));
    progress_.done(blob.digest.str(), bytes, "pushed");
    return {};
  }

  net::Task<std::size_t> read_some(int fd, std::span<char> into, std::uint64_t& offset) {
    KR_CO_TRY(const std::size_t bytes, file::read_at(fd, into, offset));
    offset += bytes;
    progress_.moved(bytes);
    if (bytes == 0) progress_.step("", "the replicas to be written");
    co_return bytes;
  }

  fs::path layout_;
  ImageName image_;
  Progress progress_;
  std::set<Digest> seen_;
  Caller caller_;
};

/// Only where the registry has an agent's port; one whose API does not answer is not asked again.
Progress::Look agents_word(const Target& registry) {
  constexpr std::uint16_t kRegistryPort = 16000;
  constexpr std::uint16_t kApiPort = 16002;
  if (registry.port != kRegistryPort) return {};
  return [host = registry.host, caller = std::make_shared<Caller>(), answers = true](const std::string& blob) mutable -> Progress::Seen {
    if (!answers) return {};
    try {
      const json said = json::parse(caller->get(host, kApiPort, "/x/swarm?digest=" + blob, std::chrono::seconds(2)).value_or(""));
      for (const json& torrent : said.at("torrents")) {
        if (torrent.at("digest") != blob) continue;
        const double from_peers = torrent.at("bytes_from_peers");
        const double all = from_peers + torrent.at("bytes_from_origins").get<double>();
        return {.bytes = torrent.at("bytes_here"), .from_peers = all > 0 ? std::optional(from_peers / all) : std::nullopt, .waits_for = torrent.at("waits_for")};
      }
    } catch (const json::exception&) {
      answers = false;
    }
    return {};
  };
}

class Puller {
 public:
  Puller(ImageName image, fs::path layout) : image_(std::move(image)), layout_(std::move(layout)), progress_("pulling", agents_word(image_.registry)) {}

  Result<Digest> run() {
    KR_CHECK(file::make_folders(layout_ / "blobs" / "sha256"));
    KR_TRY(const Descriptor top, pull_manifest(image_.reference, 0));
    json index{{"schemaVersion", 2},
               {"mediaType", "application/vnd.oci.image.index.v1+json"},
               {"manifests", json::array({{{"mediaType", top.media_type}, {"digest", top.digest.str()}, {"size", top.size}}})}};
    if (!image_.reference.starts_with("sha256:")) {
      index["manifests"][0]["annotations"] = {{"org.opencontainers.image.ref.name", image_.reference}};
    }
    KR_CHECK(file::replace(layout_ / "index.json", index.dump(2) + "\n"));
    KR_CHECK(file::replace(layout_ / "oci-layout", "{\"imageLayoutVersion\": \"1.0.0\"}\n"));
    progress_.finish();
    return top.digest;
  }

 private:
  http::ClientRequest request(const std::string& target) {
    http::ClientRequest out;
    out.host = image_.registry.host;
    out.port = image_.registry.port;
    out.target = target;
    out.timeout = std::chrono::minutes(15);
    return out;
  }

  std::string base() const { return "/v2/" + image_.repository.str(); }

  Result<Descriptor> pull_manifest(const std::string& reference, int depth) {
    if (depth > kIndexDepthMax) return fail(Code::kInvalidArgument, "indexes are nested too deep");
    progress_.step("", "the manifest");
    http::ClientRequest get = request(base() + "/manifests/" + reference);
    get.headers.set("Accept", kAccept);
    KR_TRY(const Reply reply, caller_.call(std::move(get)));
    if (reply.status != 200) return std::unexpected(error_of(reply, image_.repository.str() + ":" + reference));
    KR_TRY(const Manifest manifest, parse_manifest(reply.body));
    const Descriptor out{.digest = Digest::of(reply.body), .size = reply.body.size(), .media_type = manifest.media_type, .is_manifest = true};
    if (reference.starts_with("sha256:") && out.digest.str() != reference) {
      return fail(Code::kDigestMismatch, "manifest digest mismatch: got {}, expected {}", out.digest.str(), reference);
    }
    for (const Descriptor& part : manifest.references) {
      if (!part.is_child()) progress_.add_total(part.size);
    }
    for (const Descriptor& part : manifest.references) {
      if (part.is_child()) {
        KR_CHECK(pull_manifest(part.digest.str(), depth + 1));
      } else {
        KR_CHECK(pull_blob(part));
      }
    }
    KR_CHECK(file::replace(blob_path(layout_, out.digest), reply.body));
    return out;
  }

  Result<> pull_blob(const Descriptor& blob) {
    const fs::path path = blob_path(layout_, blob.digest);
    if (fs::exists(path)) {
      progress_.done(blob.digest.str(), blob.size, "already exists");
      return {};
    }
    progress_.step(blob.digest.str(), "data");
    const fs::path part = path.string() + ".part";
    KR_TRY(const UniqueFd fd, file::open(part, O_CREAT | O_TRUNC | O_WRONLY));
    Sha256 hasher;
    std::uint64_t offset = 0;
    KR_TRY(const Reply reply, caller_.fetch(request(base() + "/blobs/" + blob.digest.str()), [&](std::string_view bytes) -> Result<> {
      hasher.update(bytes);
      KR_CHECK(file::write_at(fd.get(), bytes, offset));
      offset += bytes.size();
      progress_.moved(bytes.size());
      return {};
    }));
    if (reply.status != 200) return std::unexpected(error_of(reply, "blob " + blob.digest.str()));
    if (hasher.finish() != blob.digest) {
      ::unlink(part.c_str());
      return fail(Code::kDigestMismatch, "digest mismatch: the {} bytes received do not match {} and were discarded", offset, blob.digest.str());
    }
    if (::rename(part.c_str(), path.c_str()) != 0) return fail_errno(errno, "rename to " + path.string());
    progress_.done(blob.digest.str(), offset, "pulled");
    return {};
  }

  ImageName image_;
  fs::path layout_;
  Progress progress_;
  Caller caller_{net::Servers::kNamedOrAgents};
};

struct Words {
  std::string from;
  std::string to;
  std::string host;
  std::string runtime;
};

/// Has the runtime pull the image, then renames it to its name without the registry.
Result<Digest> load_image(const ImageName& image, const std::string& runtime) {
  if (image.reference.contains(':')) return fail(Code::kInvalidArgument, "--load requires a tag, not a digest");
  const std::string name = image.repository.str() + ":" + image.reference;
  const std::string source = config::host_with_port(image.registry.host, image.registry.port) + "/" + name;
  Caller caller(net::Servers::kNamedOrAgents);  // for an exit code that tells a missing image from a missing agent
  KR_TRY(const Reply manifest, caller.call({.host = image.registry.host, .port = image.registry.port,
                                            .target = "/v2/" + image.repository.str() + "/manifests/" + image.reference,
                                            .headers = {{"Accept", kAccept}}, .body = {}}));
  if (manifest.status != 200) return std::unexpected(error_of(manifest, name));
  std::vector<std::vector<std::string>> commands{{runtime, "pull", source}, {runtime, "tag", source, name}, {runtime, "rmi", source}};
  if (runtime == "podman" && config::is_loopback(image.registry.host)) commands.front().emplace_back("--tls-verify=false");
  net::Loop loop("load");
  for (const auto& command : commands) {
    const auto ended = net::block_on(loop.executor(), net::run_program(command));
    if (!ended || ended->code != 0) return fail(Code::kIo, "`{}` failed: {}", fmt::join(command, " "), ended ? ended->output : ended.error().detail);
    fmt::print(stderr, "{}", ended->output);
  }
  return Digest::of(manifest.body);
}

int told(const Result<Digest>& digest, const char* what) {
  if (!digest) return report(digest.error(), what);
  fmt::print("{}\n", digest->str());
  return kExitOk;
}

}  // namespace

void add_push(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command = add_command(app, "push", "Push an OCI image layout to a registry");
  command->add_option("layout", words->from, "Directory with oci-layout, index.json and blobs/")->required();
  command->add_option("image", words->to, "Destination: HOST[:15000]/REPOSITORY:TAG, or /REPOSITORY:TAG to use --host")->required();
  add_host_option(*command, words->host, "Push to this registry (HOST[:PORT]) if the image has no host");
  command->footer("Example:\n  skopeo copy docker://debian:12 oci:debian\n  kraken push debian 127.0.0.1/library/debian:12\n  kraken push debian /library/debian:12\n\nPrints the manifest's digest.");
  command->callback([&invocation, words] {
    invocation.run = [words] {
      auto image = parse_image(words->to, words->host, Asked::kPush);
      if (!image) return refused(image.error());
      const auto pushed = Pusher(words->from, *std::move(image)).run();
      return told(pushed, "push");
    };
  });
}

void add_pull(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command = add_command(app, "pull", "Pull an image into an OCI image layout and verify its digests");
  command->add_option("image", words->from, "Source: HOST[:16000]/REPOSITORY:TAG or @DIGEST; omit HOST to use --host")->required();
  CLI::Option* layout = command->add_option("layout", words->to, "Layout directory to create or add to; required without --load");
  command->add_option("--load", words->runtime, "Load the image into this runtime, named without its registry")->check(CLI::IsMember({"docker", "podman"}))->excludes(layout);
  add_host_option(*command, words->host, "Pull from this agent or node (HOST[:PORT]) if the image has no host");
  command->footer("Example:\n  kraken pull localhost/library/debian:12 /tmp/debian\n  kraken pull /library/debian:12 /tmp/debian\n\nPrints the manifest's digest. Blobs already in the layout are skipped.");
  command->callback([&invocation, words] {
    if (words->to.empty() && words->runtime.empty()) throw CLI::RequiredError("layout");
    invocation.run = [words] {
      auto image = parse_image(words->from, words->host, Asked::kPull);
      if (!image) return refused(image.error());
      if (!words->runtime.empty()) return told(load_image(*image, words->runtime), "pull");
      const auto pulled = Puller(*std::move(image), words->to).run();
      return told(pulled, "pull");
    };
  });
}

}  // namespace kraken::tools
