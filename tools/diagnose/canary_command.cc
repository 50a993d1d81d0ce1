// kraken canary: an end-to-end test of a running cluster, reported as TAP.

#include "src/base/printable.h"
#include "src/base/rng.h"
#include "src/core/artifact/single_file.h"
#include "tools/asked.h"
#include "tools/command.h"
#include "tools/images/registry_access.h"

namespace kraken::tools {
namespace {

struct CanaryArguments {
  std::vector<std::string> push;
  std::vector<std::string> pull;
  std::string repository = "kraken/canary";

  void declare(Options& options) {
    options.add("--push", push, arg::kHost, "Push through each of these nodes or load balancers (HOST[:PORT])")
        .required();
    options.add("--pull", pull, arg::kHost,
                "After each push, pull through each of these agents or nodes (default: the same node)");
    options.add("--repository", repository, arg::text("REPOSITORY"), "Use this repository").shows_default();
  }
};

class Canary {
 public:
  Canary(CanaryArguments arguments, Printer& out) : arguments_(std::move(arguments)), out_(out) {}

  /// Each push moves the same tag, so the pulls also show that no endpoint serves its previous value.
  ExitCode run() {
    std::vector<std::pair<std::string, std::string>> pushed;
    for (const std::string& node : arguments_.push) {
      random_bytes(std::as_writable_bytes(std::span(layer_)));
      manifest_ = artifact_manifest("application/octet-stream", layer_);
      if (!check("push to " + node, [&] { return push(node); })) continue;
      pushed.emplace_back(node, "manifests/" + Digest::of(manifest_).str());
      if (arguments_.pull.empty()) check("pull from " + node, [&] { return pull(node, ServerKind::kPush); });
      for (const std::string& source : arguments_.pull)
        check("pull from " + source, [&] { return pull(source, ServerKind::kPull); });
    }
    for (const auto& [node, path] : pushed)
      check("delete through " + node, [&]() -> Result<> {
        KR_CHECK(send(node, ServerKind::kPush, http::Method::kDelete, path));
        return {};
      });
    out_.print("1..{}\n", checks_);
    return failed_ ? kExitFailed : kExitOk;
  }

 private:
  bool check(const std::string& name, const std::function<Result<>()>& work) {
    const MonotonicTime start = system_clock().monotonic();
    const auto result = work();
    const std::chrono::duration<double> took = system_clock().monotonic() - start;
    out_.print("{} {} - {} ({})\n", result ? "ok" : "not ok", ++checks_, name,
               result ? human_duration(took.count()) : printable(result.error().detail));
    flush_output();
    failed_ = failed_ || !result;
    return result.has_value();
  }

  Result<std::string> send(const std::string& host, ServerKind asked, http::Method method, const std::string& path,
                           std::string body = {}) {
    KR_TRY(const Target target, find_asked(caller_, host, asked));
    const std::string type(path.starts_with("manifests") ? media_type::kOciManifest : "application/octet-stream");
    KR_TRY(const Repository repository, Repository::parse(arguments_.repository));
    KR_TRY(const auto registry,
           connect_registry(target, repository, net::Servers::kNamedOrAgents, std::chrono::seconds(60)));
    http::ClientRequest request = registry->request(method, path);
    request.headers.set(body.empty() ? "Accept" : "Content-Type", type);
    request.body = std::move(body);
    return registry->run(registry->call(std::move(request), arguments_.repository));
  }

  Result<> push(const std::string& node) {
    for (const std::string& blob : {std::string(kEmptyConfig), layer_})
      KR_CHECK(
          send(node, ServerKind::kPush, http::Method::kPost, "blobs/uploads/?digest=" + Digest::of(blob).str(), blob));
    KR_CHECK(send(node, ServerKind::kPush, http::Method::kPut, tag_path_, manifest_));
    return {};
  }

  Result<> pull(const std::string& source, ServerKind asked) {
    KR_TRY(const std::string manifest, send(source, asked, http::Method::kGet, tag_path_));
    if (manifest != manifest_) return fail(Code::kConflict, "the tag does not point to the latest push");
    KR_TRY(const std::string layer, send(source, asked, http::Method::kGet, "blobs/" + Digest::of(layer_).str()));
    if (layer != layer_) return fail(Code::kDigestMismatch, "the layer differs from the one pushed");
    return {};
  }

  const CanaryArguments arguments_;
  Printer& out_;
  const std::string tag_path_ = fmt::format("manifests/{:016x}", random_seed());
  Caller caller_{net::Servers::kNamedOrAgents};
  std::string layer_ = std::string(2 << 20, '\0');  // above agent.direct_max, so that it travels peer to peer
  std::string manifest_;
  int checks_ = 0;
  bool failed_ = false;
};

Outcome run_canary(const CanaryArguments& arguments, Printer& out) { return Canary(arguments, out).run(); }

}  // namespace

Commands canary_commands() {
  return {
      command<run_canary, CanaryArguments>("canary", "Push, pull and delete a random test artifact",
                                           "Example:\n  kraken canary --push 10.0.0.1:5000 --pull localhost:16000\n\n"
                                           "Prints TAP. Exits with 1 if a check fails.")};
}

}  // namespace kraken::tools
